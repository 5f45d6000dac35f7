// The upgrade page's steps for the image: each new container takes over the volume of the last one.
import { join } from 'node:path';
import { FEATURE_LEVEL } from '@lockstep/state-machine';
import { afterAll, beforeAll, expect, it, onTestFailed } from 'vitest';
import { buildImage } from '../../scripts/image.js';
import { cloneOf } from '../kubernetes/releases.ts';
import { PREVIOUS, RELEASES } from '../support/previous-build.ts';
import { Redis } from '../support/redis.ts';
import { blockOf } from '../support/service.ts';
import { pack, ROOT } from '../support/tarballs.ts';
import { ADDRESS, Guest, MACHINE, Workspace } from './guest.ts';

const RUN = blockOf('install.md', 'docker build').replaceAll('\\\n', '').split('\n')[1]!;
const { featureLevel: LEVEL } = RELEASES.at(-1)!;
const HELD = `-e LOCKSTEP_MAX_FEATURE_LEVEL=${LEVEL}`;

const workspace = new Workspace();
let guest: Guest;
let redis: Redis | undefined;

beforeAll(async () => {
  const clones = { previous: cloneOf(PREVIOUS), current: ROOT };
  for (const [name, clone] of Object.entries(clones)) {
    const [tarball] = await pack(clone, workspace.directory);
    await buildImage({
      tarball: tarball!,
      tag: `localhost/lockstep-server:${name}`,
      archive: join(workspace.share, `${name}.tar`),
      base: join(MACHINE, 'base.tar'),
      clone,
    });
  }
  workspace.makeShareDisk();
  guest = await Guest.boot(workspace, { init: 'systemd', ports: [6379] });
  for (const name in clones) await guest.run(`docker load -i ${workspace.share}/${name}.tar`);
});
afterAll(() => {
  redis?.close();
  return guest?.cutPower();
});

/** Returns a client that the member sees as one on another machine. */
async function replaceContainer(tag: string, flags = ''): Promise<Redis> {
  if (redis !== undefined) await guest.run('docker stop -t 60 lockstep && docker rm lockstep');
  redis?.close();
  const command = RUN.replace(' -d ', ` -d ${flags} `).replace('127.0.0.1:6379', `${ADDRESS}:6379`);
  await guest.run(`${command}:${tag}`);
  await guest.waitFor('curl -fsS http://127.0.0.1:2379/readyz');
  redis = await Redis.open(guest.ports[0]!);
  return redis;
}

async function featureLevel(): Promise<number> {
  const status = JSON.parse(await guest.run('docker exec lockstep lockstep status --json'));
  return status.members[0].status.featureLevel;
}

it(`a volume of ${PREVIOUS} keeps its data and locks through an upgrade and a rollback`, async () => {
  onTestFailed(async () => console.log(await guest.run('docker logs --tail 60 lockstep')));
  const tokens: number[] = [];
  const expectNothingLost = async (client: Redis): Promise<void> => {
    const turn = tokens.length;
    expect(await client.call('INCR', 'turns')).toBe(turn + 1);
    if (turn > 0) {
      expect(await client.call('SET', 'job', 'other', 'NX')).toBe(null);
      expect(await client.call('LOCK', 'RELEASE', 'job', `owner-${turn - 1}`)).toBe(1);
    }
    const token = await client.call('LOCK', 'ACQUIRE', 'job', `owner-${turn}`, 'PX', '3600000');
    expect(token).toBeGreaterThan(tokens.at(-1) ?? 0);
    tokens.push(token as number);
  };

  await expectNothingLost(await replaceContainer('previous'));
  await expectNothingLost(await replaceContainer('current', HELD));
  await expectNothingLost(await replaceContainer('previous', HELD));
  await expectNothingLost(await replaceContainer('current', HELD));
  expect(await featureLevel()).toBe(LEVEL);

  await guest.run(`docker exec lockstep ${blockOf('operations/upgrade.md', 'upgrade finalize')}`);
  expect(await featureLevel()).toBe(FEATURE_LEVEL);
  await expectNothingLost(await replaceContainer('current'));
});
