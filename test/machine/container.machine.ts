// The Dockerfile and the install page's commands. buildah builds the image on the host, because the
// build is too slow under emulation. Podman runs it in the guest, under the name `docker`.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, it, onTestFinished } from 'vitest';
import { buildahIn, importBase } from '../../scripts/image.js';
import { Redis, RedisError } from '../support/redis.ts';
import { blockOf } from '../support/service.ts';
import { ROOT, run } from '../support/tarballs.ts';
import { ADDRESS, Guest, INIT, MACHINE, Workspace } from './guest.ts';

const [BUILD, RUN, STATUS] = blockOf('install.md', 'docker build')
  .replaceAll('\\\n', '')
  .split('\n') as [string, string, string];
const MIB = 1024 * 1024;
const MEMORY_PAGE = readFileSync(join(ROOT, 'docs/operations/sizing.md'), 'utf8');
const PROMISED_MIB = Number(/\| 512 MiB \| (\d+) MiB/.exec(MEMORY_PAGE)![1]);

const workspace = new Workspace();
let guest: Guest;

/** Pulls nothing, and takes the packages from the cache that `npm ci` has filled. */
async function buildImage(archive: string): Promise<void> {
  const { directory } = workspace;
  const buildah = buildahIn(directory);
  const npmSetting = async (name: string): Promise<string> =>
    (await run(ROOT, 'npm', 'config', 'get', name)).trim();

  await importBase(buildah, join(MACHINE, 'base.tar'));

  const npmrc = join(directory, 'npmrc');
  writeFileSync(npmrc, `offline=true\nregistry=${await npmSetting('registry')}\n`);
  await buildah(
    ...['build', '--pull-never', '--isolation=chroot', '--format=docker'],
    ...['-v', `${await npmSetting('cache')}:/root/.npm`, '-v', `${npmrc}:/root/.npmrc:ro`],
    ...BUILD.split(' ').slice(2),
  );
  await buildah('push', 'lockstep-server', `docker-archive:${archive}:localhost/lockstep-server`);
}

beforeAll(async () => {
  const archive = join(workspace.share, 'image.tar');
  await buildImage(archive);
  const lockstep = [process.execPath, join(ROOT, 'apps/lockstep/bin/lockstep.js')] as const;
  await run(workspace.share, ...lockstep, ...INIT.split(' ').slice(1), '--listen', '0.0.0.0');
  workspace.makeShareDisk();
  guest = await Guest.boot(workspace, { init: 'systemd', ports: [6379] });
  await guest.run(`docker load -i ${archive}`);
});
afterAll(() => guest?.cutPower());

afterEach(async ({ task }) => {
  if (task.result?.state === 'fail') console.log(await guest.run('docker logs --tail 60 lockstep'));
  await guest.run('docker rm -f -t 0 lockstep; docker volume rm lockstep');
});

const inspect = (field: string): Promise<string> =>
  guest.run(`docker inspect -f '{{.State.${field}}}' lockstep`);
const ready = (): Promise<string> => guest.waitFor('curl -fsS http://127.0.0.1:2379/readyz');

it('a single member serves its ports, stops cleanly and keeps its data in the volume', async () => {
  await guest.run(RUN);
  await ready();
  expect(await guest.run(STATUS)).toContain('leader');
  const ask = (port: number, request: string): Promise<string> =>
    guest.run(`exec 4<>/dev/tcp/127.0.0.1/${port}; printf '${request}' >&4; head -n 1 <&4`);
  expect(await ask(2181, 'srvr')).toContain('Zookeeper version');
  expect(await ask(6379, 'INCR n\\r\\n')).toBe(':1');

  await guest.run('docker stop lockstep');
  expect(await inspect('ExitCode')).toBe('0');
  await guest.run(`docker rm lockstep\n${RUN}`);
  await ready();
  expect(await ask(6379, 'INCR n\\r\\n')).toBe(':2');
});

it('a member from `lockstep init` serves TLS', async () => {
  await guest.run(`cp -rp ${workspace.share}/lockstep-cluster/* .`);
  await guest.run(blockOf('install.md', 'chown -R 1000'));
  await guest.waitFor(`admin/run curl -fsS https://${ADDRESS}:7070/livez`);
  const bootstrap = blockOf('install.md', '--entrypoint');
  await guest.run(bootstrap);
  expect(await guest.run(bootstrap.replace('bootstrap', 'status'))).toContain('leader');
});

/** Writes new keys until the member refuses them, and returns how many it took. */
async function fill(redis: Redis, valueBytes: number): Promise<number> {
  const value = 'v'.repeat(valueBytes);
  const batch = Math.ceil(20_000 / valueBytes);
  // A key takes at least 200 bytes, so these cannot all fit.
  for (let count = 0; count * (valueBytes + 200) < 512 * MIB; count += batch) {
    const pairs = Array.from({ length: batch }, (_, i) => [`key:${count + i}`, value]);
    const reply = await redis.call('MSET', ...pairs.flat());
    if (reply === 'OK') continue;
    expect(reply).toBeInstanceOf(RedisError);
    expect((reply as RedisError).message).toMatch(/^OOM/);
    return count;
  }
  throw new Error('the member refused no write');
}

it.for([100_000, 36])(
  'with 512 MiB, a member full of %d-byte values refuses writes, and is not killed',
  async (valueBytes) => {
    const limited = RUN.replace(' -d ', ' -d --memory 512m ');
    await guest.run(limited.replace('127.0.0.1:6379:', `${ADDRESS}:6379:`));
    const connect = async (): Promise<Redis> => {
      await guest.waitFor("docker logs lockstep 2>&1 | tail -n 5 | grep ' is ready: '");
      const redis = await Redis.open(guest.ports[0]!);
      onTestFinished(() => redis.close());
      return redis;
    };
    // The limit is on the process's own cgroup, which lies below the one that Podman reports.
    const cgroup = async (file: string): Promise<string> =>
      guest.run(`cat /sys/fs/cgroup$(cut -d: -f3 /proc/${await inspect('Pid')}/cgroup)/${file}`);

    const first = await connect();
    expect(Number(await cgroup('memory.max'))).toBe(512 * MIB);
    expect(await guest.run('docker logs lockstep')).toContain(`limit for data ${PROMISED_MIB} MiB`);
    const count = await fill(first, valueBytes);
    // A key counts less than 400 bytes, and a new member holds a little already.
    expect(count * (valueBytes + 400)).toBeGreaterThan(0.93 * PROMISED_MIB * MIB);
    await guest.run('docker exec lockstep lockstep snapshot save /var/lib/lockstep/full.snap');
    expect(await cgroup('memory.events')).toMatch(/^oom_kill 0$/m);
    const peak = await guest.run(`grep VmHWM /proc/${await inspect('Pid')}/status`);
    console.log(`full at ${count} keys; ${peak}`);

    await guest.run('docker restart -t 120 lockstep');
    const second = await connect();
    expect(await second.call('DBSIZE')).toBe(count);
    expect(await second.call('FLUSHALL')).toBe('OK');
    expect(await second.call('SET', 'again', 'v')).toBe('OK');
  },
);
