// @module-tag system

// Commands against scripted admin ports: members that are paused, old, or fail at a bad moment.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, writeFileSync } from 'node:fs';
import { createServer, type RequestListener, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterAll, afterEach, describe, expect, it, vi } from 'vitest';
import { temporaryDirectory } from '../../../test/support/directories.ts';
import { freePort } from '../../../test/support/ports.ts';
import { adminTokenFor, useAdminToken } from '../src/client/credentials.ts';
import { lockstep, lockstepJson } from './run-command.ts';

const DOWN = `127.0.0.1:${await freePort()}`;
const directory = temporaryDirectory(afterAll, 'lockstep-test-');
const servers: Server[] = [];
afterEach(() => vi.unstubAllEnvs());
afterAll(() => {
  for (const server of servers) server.close().closeAllConnections();
});

const reply = (response: ServerResponse, body: object, status = 200) =>
  response.writeHead(status).end(JSON.stringify(body));

/** Other routes answer as a member that lacks them does. */
async function member(routes: Record<string, object | RequestListener>) {
  const server = createServer((request, response) => {
    const path = request.url!.split('?')[0]!;
    const route = { '/options': { options: [] }, ...routes }[path];
    if (typeof route === 'function') route(request, response);
    else if (route !== undefined) reply(response, route);
    else if (request.method === 'POST') reply(response, { error: 'only GET is answered' }, 405);
    else reply(response, { error: `no ${path}; there are /health /status` }, 404);
  });
  servers.push(server);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const lock = { name: 'job', protocol: 'redis', holder: 'w1', token: 7, waiters: 0 };

describe('several addresses', () => {
  it('reads past members that are down, paused or cut off in mid-answer', async () => {
    const paused = await member({ '/api/locks': () => {} });
    const cut = await member({
      '/api/locks': (_, response) => response.write('{"locks":', () => response.destroy()),
    });
    const good = await member({ '/api/locks': { locks: [lock] } });
    vi.stubEnv('LOCKSTEP_ADMIN', [DOWN, cut, paused, good].join(', '));
    expect((await lockstep('locks')).out).toMatch(/job .* redis .* 7 .* w1/);
    await expect(lockstep('locks', '--admin', DOWN)).rejects.toThrow(
      /no member answered.*start one/,
    );
  });

  it.each<[string, RequestListener, number]>([
    ['a lost connection', (_, response) => response.destroy(), 0],
    ['an unknown outcome', (_, r) => reply(r, { error: 'late', outcome: 'unknown' }, 503), 0],
    ['a server error', (_, r) => reply(r, { error: 'bug' }, 500), 0],
    ['a certain failure', (_, r) => reply(r, { error: 'stopping', outcome: 'failed' }, 503), 1],
  ])('repeats a change after %s only if that is safe', async (_, fail, repeats) => {
    let received = 0;
    // Whichever member is asked first fails.
    const route: RequestListener = (request, response) =>
      received++ === 0 ? fail(request, response) : reply(response, { released: lock });
    const admin = [
      DOWN,
      await member({ '/api/unlock': route }),
      await member({ '/api/unlock': route }),
    ];
    const unlocked = lockstep('unlock', 'job', '--force', '--admin', admin.join());
    const unknown = /may or may not have been applied.*only if it is safe to run twice/;
    if (repeats === 0) await expect(unlocked).rejects.toThrow(unknown);
    else expect((await unlocked).out).toContain('released');
    expect(received).toBe(1 + repeats);
  });
});

describe('the admin token', () => {
  it('comes from the file before the variable, and a refusal names it', async () => {
    const admin = await member({
      '/api/locks': ({ headers }, response) =>
        headers.authorization === 'Bearer right'
          ? reply(response, { locks: [lock] })
          : reply(response, { error: 'the admin token is wrong' }, 401),
    });
    const file = join(directory, 'token');
    writeFileSync(file, '\ufeffright\r\n');
    vi.stubEnv('LOCKSTEP_ADMIN_TOKEN', 'wrong');
    await expect(lockstep('locks', '--admin', admin)).rejects.toThrow(
      'token is wrong; check --admin',
    );
    expect((await lockstep('locks', '--admin', admin, '--admin-token-file', file)).out).toContain(
      'job',
    );
  });

  it('is not sent in plain text by a user who named only TLS addresses', () => {
    useAdminToken({ adminToken: 'secret' }, ['https://a:1']);
    expect([adminTokenFor('https://b:1'), adminTokenFor('b:1')]).toEqual(['secret', undefined]);
  });
});

describe('a member that lacks a route', () => {
  it('is named as the reason why its command fails', async () => {
    const admin = await member({});
    for (const words of ['unlock a --force', 'inspect a', 'leases', 'get a', 'put a b', 'del a']) {
      await expect(lockstep(...words.split(' '), '--admin', admin)).rejects.toThrow('too old');
    }
  });
});

it('status shows the TLS ports beside the plain ones', async () => {
  const addresses = { redis: 'n1:6379', 'redis-tls': 'n1:6380', 'zookeeper-tls': 'n1:2281' };
  const n1 = { id: 1, name: 'n1', version: '0.3.0', featureLevel: 3 };
  const self = { ...n1, role: 'leader', leader: 1, health: 'ok', stateHash: 'aa', addresses };
  const admin = await member({ '/status': { self, members: [n1] } });
  const { out } = await lockstep('status', '--admin', admin);
  expect(out).toMatch(/n1:2281 \(TLS\).* n1:6379, n1:6380 \(TLS\)/);
});

describe('doctor sees what no member can', () => {
  const healthy = (name: string, self = {}, aheadMs = 0) => {
    const usual = { name, leader: 1, health: 'ok', clusterId: 'c1', appliedIndex: 5 };
    return member({
      '/status': { self: { ...usual, stateHash: 'aa', version: '0.3.0', ...self }, members: [] },
      '/api/cluster': (_, response) => reply(response, { at: Date.now() + aheadMs, alarms: [] }),
    });
  };

  it.each([
    [[], 0, () => healthy('n2', { appliedIndex: 6, stateHash: 'bb' })],
    [['different-state'], 1, () => healthy('n2', { stateHash: 'bb' })],
    [[], 0, () => healthy('n2', { health: 'checkpoint is being replaced', stateHash: 'bb' })],
    [['different-clusters'], 1, () => healthy('n2', { clusterId: 'c2', stateHash: 'bb' })],
    [['mixed-versions'], 4, () => healthy('n2', { version: '0.4.0' })],
    [['clock-skew'], 4, () => healthy('n2', {}, -3_600_000)],
    [['wrong-port'], 4, () => member({ '/status': { other: 'service' } })],
    [['unreachable'], 4, async () => DOWN],
  ])('%j, exit code %i', async (ids, expected, second) => {
    const admin = `${await healthy('n1')},${await second()}`;
    const { out, code } = await lockstep('doctor', '--admin', admin, '--json');
    const { findings } = JSON.parse(out);
    expect(findings.map(({ id }) => id)).toEqual(ids);
    expect(code).toBe(expected);
  });
});

it('promote waits for a running learner to catch up', async () => {
  const lags = [900, 300];
  const row = () => ({ id: 2, name: 'n2', role: 'learner', caughtUp: lags.length === 0 });
  const admin = await member({
    '/api/cluster': (_, r) =>
      reply(r, { members: [{ id: 2, reachable: true, lag: lags.shift() }] }),
    '/members': ({ method }, response) =>
      method === 'POST' && !row().caughtUp
        ? reply(response, { error: 'not caught up' }, 409)
        : reply(response, { members: [row()], changed: 2 }),
  });
  expect(await lockstepJson('member', 'promote', 'n2', '--admin', admin)).toMatchObject({
    changed: 2,
  });
});

describe('as a process', () => {
  const main = join(import.meta.dirname, '../dist/main.js');
  const start = (...words: string[]) => spawn(process.execPath, [main, ...words]);

  it('watch resumes within a revision and prints each change once', async () => {
    const put = (revision: number, key: string) => ({
      type: 'put',
      revision,
      record: { key, value: { text: 'v' } },
    });
    const lines = (...events: object[]) => events.map((one) => `${JSON.stringify(one)}\n`).join('');
    const urls: string[] = [];
    const admin = await member({
      '/api/protocols': { protocols: [{ name: 'etcd', history: true }] },
      '/api/watch': ({ url }, response) => {
        const first = `${lines({ type: 'start', revision: 3 }, put(5, 'a'), put(6, 'b'))}{"type":`;
        const rest = [put(6, 'b'), put(6, 'c'), put(7, 'd'), { type: 'error', error: 'the end' }];
        response.end(
          urls.push(url!) === 1 ? first : lines({ type: 'start', revision: 7 }, ...rest),
        );
      },
    });
    const child = start('watch', 'k', '--prefix', '--admin', admin);
    const out = Buffer.concat(await child.stdout.toArray()).toString();
    expect(out).toBe('5 put a = v\n6 put b = v\n6 put c = v\n7 put d = v\n');
    expect(urls).toEqual(['/api/watch?prefix=k', '/api/watch?prefix=k&since=5']);
  });

  it('Ctrl-C during snapshot save leaves no file', async () => {
    const target = mkdtempSync(join(directory, 'save-'));
    const admin = await member({ '/snapshot': (_, response) => response.write('the first bytes') });
    const child = start('snapshot', 'save', join(target, 'backup'), '--admin', admin);
    await vi.waitFor(() => expect(readdirSync(target)).toEqual(['backup.part']), 50_000);
    child.kill('SIGINT');
    expect(await once(child, 'exit')).toEqual([null, 'SIGINT']);
    expect(readdirSync(target)).toEqual([]);
  });
});
