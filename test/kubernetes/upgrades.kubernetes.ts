import { FEATURE_LEVEL } from '@lockstep/state-machine';
import { describe, expect, it } from 'vitest';
import { PREVIOUS, RELEASES } from '../support/previous-build.ts';
import { cloneOf } from './releases.ts';
import { follow, sh } from './shell.ts';
import {
  ask,
  budget,
  evict,
  inNamespace,
  install,
  ofPods,
  outage,
  ready,
  routine,
} from './steps.ts';

const expectRunning = async (tag: string, level: number): Promise<void> => {
  expect(await ofPods('.spec.containers[0].image')).toEqual(
    Array(3).fill(`lockstep-server:${tag}`),
  );
  const levels = (await ask('status')).members.map(({ status }) => status?.featureLevel);
  expect(levels).toEqual(Array(3).fill(level));
};

const { featureLevel: LEVEL } = RELEASES.at(-1)!;

describe(`from ${PREVIOUS}`, () => {
  inNamespace('chart');

  it('install its chart', () => install('', `cd "${cloneOf(PREVIOUS)}"; version=${PREVIOUS}`));
  routine('upgrade', async () => {
    await follow('max-feature-level=$level', `level=${LEVEL}`);
    await expectRunning('current', LEVEL);
  });
  routine('go back', async () => {
    await follow('image.tag=$previous', `previous=${PREVIOUS}`);
    await expectRunning(PREVIOUS, LEVEL);
  });
  outage('roll back to its chart', () => sh('helm rollback lockstep 2 --timeout 15m'));
  routine('upgrade by evictions alone, as in a drain', async () => {
    await sh(
      `helm upgrade lockstep deploy/helm/lockstep --no-hooks --reuse-values \\
        --set image.tag=current,settings.max-feature-level=${LEVEL}`,
    );
    for (const ordinal of [2, 1, 0]) {
      await budget(1);
      await evict(ordinal);
    }
    await ready(3);
    await expectRunning('current', LEVEL);
  });
  routine('finalize', async () => {
    await follow('upgrade finalize');
    await expectRunning('current', FEATURE_LEVEL);
  });
});
