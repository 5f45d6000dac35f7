// @module-tag release

// Commands and members whose disk, mount, proxy or server fails them.
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  chownSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import { type AddressInfo, connect, createServer as createTcpServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { WrittenArchive } from '../../apps/lockstep/test/written-archive.ts';
import { openTarget, readAll } from '../../packages/backup/src/index.ts';
import { TestAuthority } from '../support/certificates.ts';
import { Cluster, MAIN } from '../support/cluster.ts';
import { hangingMount, testsWithMount } from '../support/hanging-mount.ts';
import { closedAddress, freePortRange } from '../support/ports.ts';
import { spawnTied } from '../support/processes.ts';
import { Redis } from '../support/redis.ts';
import { isLong } from '../support/rounds.ts';
import { s3Environment } from '../support/s3.ts';

const root = mkdtempSync(join(tmpdir(), 'lockstep-stalls-'));
afterAll(() => rmSync(root, { recursive: true, force: true }));
const fresh = (): string => mkdtempSync(join(root, 'a'));

const LOCKSTEP = [process.execPath, MAIN];
const IMPATIENT = { LOCKSTEP_STALL_TIMEOUT: '1s' };

async function run([file, ...words]: string[], env: NodeJS.ProcessEnv = {}) {
  const child = spawnTied(file!, words, { env: { PATH: process.env.PATH, HOME: root, ...env } });
  onTestFinished(() => void child.kill('SIGKILL'));
  child.stdout!.resume();
  const [err, [code, signal]] = await Promise.all([text(child.stderr!), once(child, 'exit')]);
  return { code: code ?? signal, err };
}

const failure = (cause: RegExp) => ({ code: 1, err: expect.stringMatching(cause) });

async function addressOf(server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function archived(): Promise<string> {
  const place = fresh();
  const archive = new WrittenArchive(place);
  await archive.entry(10, 100).snapshot();
  await archive.entry(20, 200).log(2);
  return place;
}

describe.runIf(testsWithMount)('a hung mount', () => {
  it('fails every call of a target, which works again afterwards', async () => {
    const place = fresh();
    const mount = hangingMount(place);
    for (const [name, value] of Object.entries(mount.env)) vi.stubEnv(name, value);
    onTestFinished(() => void vi.unstubAllEnvs());
    const target = await openTarget(place, { timeoutMs: 700 });
    mount.hang();
    const calls = [
      target.put('a', []),
      readAll(target.get('a')),
      target.list(''),
      target.delete('a'),
    ];
    const reason = { fault: 'unreachable', message: expect.stringContaining('hung mount') };
    expect(await Promise.allSettled(calls)).toMatchObject(calls.map(() => ({ reason })));
    mount.resume();
    await expect.poll(() => target.list(''), { timeout: 60_000 }).toEqual([]);
  });

  it('as the target keeps a member neither from writing nor from stopping', async () => {
    const place = fresh();
    const mount = hangingMount(place);
    const env = () => ({ ...mount.env, UV_THREADPOOL_SIZE: '1' });
    const cluster = await Cluster.start(1, ['--backup-to', place], { env });
    onTestFinished(() => cluster.stop());
    const member = cluster.members[0]!;
    await member.stop();
    mount.hang();
    member.start();
    await cluster.allHealthy();
    const children = () => readFileSync(`/proc/${member.pid}/task/${member.pid}/children`, 'utf8');
    await expect.poll(children, { timeout: 60_000 }).not.toBe('');
    const client = await Redis.open(member.ports.redis);
    expect(await client.call('SET', 'a', 1).finally(() => client.close())).toBe('OK');
    await member.stop('SIGTERM');
    expect(member.exitCode).toBe(0);
  });

  it.runIf(isLong)('as the data directory does not keep a member from stopping', async () => {
    const place = fresh();
    const mount = hangingMount(place);
    const cluster = await Cluster.start(1, [], {
      env: () => mount.env,
      dataDirectory: () => place,
    });
    onTestFinished(() => cluster.stop());
    const member = cluster.members[0]!;
    mount.hang();
    const client = await Redis.open(member.ports.redis);
    onTestFinished(() => client.close());
    // The log soon needs a new file.
    for (let i = 0; i < 60; i++) client.call('SET', 'a', 'x'.repeat(500_000)).catch(() => {});
    await expect.poll(() => member.healthy(), { timeout: 60_000 }).toBe(false);
    await member.stop('SIGTERM');
    expect(member.output).toContain('The disk of the data directory does not answer');
  });

  it('ends a command, and is named', async () => {
    const [place, intact] = [await archived(), await archived()];
    const mount = hangingMount(place);
    mount.hang();
    const commands = [
      ['backup', 'verify', place],
      ['backup', 'keygen', join(place, 'key')],
      ['snapshot', 'restore', place, '--data-dir', fresh()],
      ['snapshot', 'restore', intact, '--data-dir', join(place, 'data')],
      ['serve', '--data-dir', join(place, 'data')],
    ];
    const env = { ...mount.env, ...IMPATIENT };
    const ends = await Promise.all(commands.map((words) => run([...LOCKSTEP, ...words], env)));
    for (const { code, err } of ends) {
      expect(code).not.toBe(0);
      expect(err).toMatch(/hung mount|mount does not answer/);
      expect(err).toContain(place);
    }
  });

  it.runIf(isLong)('ends a demo', async () => {
    const place = fresh();
    const mount = hangingMount(place);
    mount.hang();
    const flags = ['--members', '1', '--dir', place, '--base-port', `${await freePortRange(6)}`];
    const env = { ...mount.env, LOCKSTEP_STALL_TIMEOUT: '5s' };
    expect(await run([...LOCKSTEP, 'demo', ...flags], env)).toEqual(failure(/n1 did not become/));
  });
});

it('work that is slow, or waits for the user, outlasts the limit', async () => {
  const limit = new URL('../../apps/lockstep/dist/client/stall-limit.js', import.meta.url);
  const script = join(fresh(), 'slow.mjs');
  writeFileSync(
    script,
    `import { setTimeout as sleep } from 'node:timers/promises';
    import { noteProgress, unwatched, watchForStall } from '${limit}';
    watchForStall('the cause');
    await unwatched(sleep(2500));
    for (let step = 0; step < 25; step++) await sleep(100).then(noteProgress);
    console.error('worked');
    await sleep(600_000);`,
  );
  const err = expect.stringMatching(/^worked.*the cause/s);
  expect(await run([process.execPath, script], IMPATIENT)).toEqual({ code: 'SIGTERM', err });
});

it('a key may come slowly from a pipe', async () => {
  const slowly = ['bash', '-c', 'exec "$@" --decrypt-with <(sleep 5; echo no key)', '-'];
  const words = [...slowly, ...LOCKSTEP, 'backup', 'verify', fresh()];
  expect(await run(words, { LOCKSTEP_STALL_TIMEOUT: '2s' })).toMatchObject({ code: 2 });
});

it.runIf(testsWithMount && process.getuid?.() === 0)('only a reader gives up root', async () => {
  const place = await archived();
  chmodSync(root, 0o711);
  chownSync(place, 61_234, 61_234);
  const { env } = hangingMount(place, { squashesRoot: true });
  expect(await run([...LOCKSTEP, 'backup', 'list', place], env)).toMatchObject({ code: 0 });
  for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value);
  onTestFinished(() => void vi.unstubAllEnvs());
  await expect((await openTarget(place)).list('')).rejects.toMatchObject({ fault: 'denied' });
});

/** Runs a command with a disk of its own at `path`. */
const onDisk = (path: string, kib: number): string[] => [
  ...['unshare', '-m', 'sh', '-c'],
  `mount -t tmpfs -o size=${kib}k none "$0" && exec "$@"`,
  path,
];
const canMount = spawnSync('env', [...onDisk(root, 4), 'true']).status === 0;

it.runIf(canMount)('a full disk fails restore, verify and recover, with the cause', async () => {
  const place = fresh();
  const cluster = await Cluster.start(1, ['--backup-to', place]);
  onTestFinished(() => cluster.stop());
  const member = cluster.members[0]!;
  const names = () => readdirSync(place, { recursive: true }).join();
  await expect.poll(names, { timeout: 60_000 }).toContain('snapshot/');
  const client = await Redis.open(member.ports.redis);
  for (let i = 0; i < 4; i++) await client.call('SET', i, 'x'.repeat(500_000));
  client.close();
  const report = async () =>
    (await fetch(`http://127.0.0.1:${member.ports.admin}/api/backup`)).json();
  await expect.poll(report, { timeout: 60_000 }).toMatchObject({ backup: { behindRevisions: 0 } });
  const disk = fresh();
  const commands = [
    ['backup', 'verify', place],
    ['snapshot', 'restore', place, '--data-dir', disk],
  ];
  for (const words of commands) {
    expect(await run([...onDisk(disk, 1024), ...LOCKSTEP, ...words], { TMPDIR: disk })).toEqual(
      failure(/No space left on device; free space there/),
    );
  }
  await member.stop('SIGTERM');
  const free = '$(df -k --output=avail "$0" | tail -1)';
  const fill = `cp -r "$FROM/." "$0" && fallocate -l $((${free} - 1024))k "$0/other"`;
  const recover = ['sh', '-c', `${fill} && exec "$@"`, disk, ...LOCKSTEP, 'recover', '--yes'];
  const env = { FROM: join(cluster.directory, member.name) };
  expect(await run([...onDisk(disk, 65_536), ...recover, '--data-dir', disk], env)).toEqual(
    failure(/free space there/),
  );
});

describe('a server that falls silent', () => {
  it('ends `snapshot save`, which leaves no file', async () => {
    const member = createServer(({ url }, response) =>
      url === '/snapshot' ? response.write('a') : response.end('{"self":{}}'),
    );
    const place = fresh();
    const words = ['snapshot', 'save', join(place, 'a'), '--admin', await addressOf(member)];
    expect(await run([...LOCKSTEP, ...words], { LOCKSTEP_STALL_TIMEOUT: '3s' })).toEqual(
      failure(/stopped sending/),
    );
    expect(readdirSync(place)).toEqual([]);
  });

  it('ends `member promote --wait`', async () => {
    const members = [{ id: 2, name: 'n2', role: 'learner', caughtUp: false, addresses: {} }];
    const admin = await addressOf(
      createServer((_, answer) => answer.end(JSON.stringify({ members }))),
    );
    const words = ['member', 'promote', 'n2', '--wait', '--admin', admin];
    expect(await run([...LOCKSTEP, ...words], IMPATIENT)).toEqual(failure(/no progress.*n2/));
  });

  it('ends `import redis`', async () => {
    const silent = await addressOf(createTcpServer((socket) => socket.resume()));
    expect(
      await run([...LOCKSTEP, 'import', 'redis', silent, '--redis', silent], IMPATIENT),
    ).toEqual(failure(/no progress for 1 s.*the source Redis does not answer/));
  });
});

const PAUSE_AFTER_HELLO = `const tls = require('node:tls');
  const { connect } = tls;
  tls.connect = (...args) => {
    const socket = connect(...args);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 200);
    return socket;
  };`;

describe('S3', () => {
  const LIST = [...LOCKSTEP, 'backup', 'list', 's3://bucket'];

  it("fails if the profile's program for credentials never answers", async () => {
    const config = join(fresh(), 'config');
    writeFileSync(config, '[default]\ncredential_process = cat\n');
    const env = {
      ...s3Environment(`http://${await closedAddress()}`),
      ...{ AWS_ACCESS_KEY_ID: '', AWS_CONFIG_FILE: config, LOCKSTEP_STALL_TIMEOUT: '4s' },
    };
    expect(await run(LIST, env)).toEqual(failure(/AWS credentials does not answer/));
  });

  it('is reached through HTTPS_PROXY, except for NO_PROXY', async () => {
    const authority = new TestAuthority();
    onTestFinished(() => rmSync(authority.directory, { recursive: true }));
    const files = await authority.issue('s3', ['127.0.0.1']);
    const tls = { cert: readFileSync(files.cert), key: readFileSync(files.key) };
    const s3 = await addressOf(createSecureServer(tls, (_, answer) => answer.end('<Result/>')));
    const asked: unknown[] = [];
    const proxy = await addressOf(
      createServer().on('connect', ({ url, headers }, socket) => {
        socket.on('error', () => {});
        if (headers['proxy-authorization'] !== `Basic ${btoa('u:p@')}`) {
          return socket.end('HTTP/1.1 407 No\r\n\r\n');
        }
        asked.push(url);
        socket.write('HTTP/1.1 200 OK\r\n\r\n');
        const onward = connect(Number(s3.split(':')[1]), '127.0.0.1').on('error', () => {});
        socket.pipe(onward).pipe(socket);
      }),
    );
    const env = { ...s3Environment(`https://${s3}`), HTTPS_PROXY: `http://u:p%40@${proxy}` };
    // A busy machine may run the command again only after the server has begun the handshake.
    const slow = join(authority.directory, 'slow.cjs');
    writeFileSync(slow, PAUSE_AFTER_HELLO);
    const NODE_OPTIONS = `--require ${slow}`;
    expect(await run(LIST, { ...env, NODE_OPTIONS, NODE_EXTRA_CA_CERTS: authority.ca })).toEqual(
      failure(/holds no backup/),
    );
    expect(asked).toEqual([s3]);

    // This process does not trust the server, so a refused certificate shows that it was reached.
    const list = async (more: object) =>
      (await openTarget('s3://bucket', { env: { ...env, ...more } })).list('');
    await expect(list({})).rejects.toThrow('certificate');
    for (const NO_PROXY of ['*', 'a.test, 127.0.0.1', s3, '127.0.0.0/8']) {
      await expect(list({ HTTPS_PROXY: proxy, NO_PROXY })).rejects.toThrow('certificate');
    }
    const NO_PROXY = '27.0.0.1,127.0.0.1:1,127.1.0.0/16';
    await expect(list({ HTTPS_PROXY: proxy, NO_PROXY })).rejects.toThrow(/HTTPS_PROXY.*HTTP 407/);

    const HTTPS_PROXY = await addressOf(createTcpServer((socket) => socket.resume()));
    const target = await openTarget('s3://bucket', {
      env: { ...env, HTTPS_PROXY },
      timeoutMs: 200,
    });
    await expect(target.list('')).rejects.toThrow('does not answer');
  });

  it('fails if the TLS handshake through HTTPS_PROXY gets no answer', async () => {
    const HTTPS_PROXY = await addressOf(
      createServer().on('connect', (_, socket) => {
        socket.on('error', () => {}).on('end', () => socket.end());
        socket.resume().write('HTTP/1.1 200 OK\r\n\r\n');
      }),
    );
    const env = { ...s3Environment(`https://${await closedAddress()}`), HTTPS_PROXY };
    expect(await run(LIST, { ...env, LOCKSTEP_STALL_TIMEOUT: '4s' })).toEqual(
      failure(/cannot list.*(not|no) answer/),
    );
  });
});
