// Upgrades from the released manifest and chart, and the ways back.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { FEATURE_LEVEL } from '@lockstep/state-machine';
import { describe, expect, it } from 'vitest';
import { blockOf } from '../support/service.ts';
import { cloneOf } from './releases.ts';
import { follow, HOME, sh } from './shell.ts';
import {
  ask,
  budget,
  evict,
  inNamespace,
  install,
  namespace,
  ofPods,
  outage,
  ready,
  routine,
  startClients,
} from './steps.ts';

const expectRunning = async (tag: string, level: number): Promise<void> => {
  expect(await ofPods('.spec.containers[0].image')).toEqual(
    Array(3).fill(`lockstep-server:${tag}`),
  );
  const levels = (await ask('status')).members.map(({ status }) => status?.featureLevel);
  expect(levels).toEqual(Array(3).fill(level));
};

describe('from 0.6.0', () => {
  inNamespace('chart');

  it('install its chart', () => install('', `cd "${cloneOf('0.6.0')}"; version=0.6.0`));
  routine('upgrade', async () => {
    await follow('max-feature-level=$level', 'level=6');
    await expectRunning('current', 6);
  });
  routine('go back', async () => {
    await follow('image.tag=$previous', 'previous=0.6.0');
    await expectRunning('0.6.0', 6);
  });
  // Its job can evict a pod while the other two still wait for DNS.
  outage('roll back to its chart', () => sh('helm rollback lockstep 2 --timeout 15m'));
  routine('upgrade by evictions alone, as in a drain', async () => {
    await sh(
      `helm upgrade lockstep deploy/helm/lockstep --no-hooks --reuse-values \\
        --set image.tag=current,settings.max-feature-level=6`,
    );
    for (const ordinal of [2, 1, 0]) {
      await budget(1);
      await evict(ordinal);
    }
    await ready(3);
    await expectRunning('current', 6);
  });
  routine('finalize', async () => {
    await follow('upgrade finalize');
    await expectRunning('current', FEATURE_LEVEL);
  });
});

describe('from 0.5.0', () => {
  inNamespace('manifest');

  it('install as its manual says', async () => {
    const clone = cloneOf('0.5.0');
    const manual = readFileSync(join(clone, 'docs/install.md'), 'utf8');
    const commands = /ns=default\n(.*?)```/s.exec(manual)![1]!;
    await sh(`lockstep() { node "${clone}/apps/lockstep/dist/main.js" "$@"; }; ns=${namespace}
      sed "s|registry.example.com/.*|$image:0.5.0|" ${clone}/deploy/kubernetes.yaml >released.yaml
      ${commands.replace('deploy/kubernetes.yaml', 'released.yaml')}
      lockstep init client shop`);
    await ask('tenant add shop --certificate shop');
    await startClients((file) => readFileSync(join(HOME, 'lockstep-cluster/clients/shop', file)));
    // The new manifest changes no immutable field.
    await sh('kubectl apply --dry-run=server -f deploy/kubernetes.yaml');
  });

  routine('move to Helm', () => sh(blockOf('operations/upgrade.md', '--take-ownership')));
  routine('upgrade', async () => {
    await sh('change image.tag=$version,settings.max-feature-level=5');
    await expectRunning('current', 5);
  });
  routine('roll back', async () => {
    await sh('helm rollback lockstep --timeout 15m');
    await expectRunning('0.5.0', 5);
  });
  routine('upgrade and finalize', async () => {
    await sh('change image.tag=$version,settings.max-feature-level=5');
    await follow('upgrade finalize');
    await expectRunning('current', FEATURE_LEVEL);
  });
});
