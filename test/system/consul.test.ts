import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { request } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { askAsAdmin } from '../support/as-admin.ts';
import { TestAuthority } from '../support/certificates.ts';
import { Cluster, MAIN } from '../support/cluster.ts';
import { freePort } from '../support/ports.ts';
import { Redis } from '../support/redis.ts';
import { restoring } from '../support/restore.ts';

const TOKEN = 'the-token-of-the-consul-port';

describe('the Consul port of a member, with TLS and a token', () => {
  const authority = new TestAuthority();
  const flags = ['--consul-datacenter', 'east'];
  let cluster: Cluster;
  let port: number;

  beforeAll(async () => {
    const { cert, key } = await authority.issueLocal('member');
    const tokenFile = join(authority.directory, 'token');
    writeFileSync(tokenFile, `${TOKEN}\n`);
    flags.push('--cert-file', cert, '--key-file', key, '--consul-token-file', tokenFile);
    port = await freePort();
    cluster = await Cluster.start(1, [...flags, '--listen-consul', `127.0.0.1:${port}`]);
  });
  afterAll(async () => {
    await cluster?.stop();
    authority.remove();
  });

  async function ask(line: string, body = '', { token = TOKEN, at = port } = {}) {
    const [method, path] = line.split(' ');
    const options = {
      method,
      ca: readFileSync(authority.ca),
      headers: { 'X-Consul-Token': token },
    };
    const sent = request(`https://127.0.0.1:${at}/v1/${path}`, options).end(body);
    const [response] = await once(sent, 'response');
    const fence = Number(response.headers['x-lockstep-token']);
    return { status: response.statusCode, text: await text(response), fence };
  }
  const session = async (): Promise<string> =>
    JSON.parse((await ask('PUT session/create', '{"TTL":"1h"}')).text).ID;
  const admin = () => `127.0.0.1:${cluster.members[0]!.ports.admin}`;
  const metrics = async () => (await fetch(`http://${admin()}/metrics`)).text();
  const lockstep = async (...words: string[]) =>
    (await promisify(execFile)(process.execPath, [MAIN, ...words])).stdout;
  const api = async (path: string, body?: object) => {
    const response = await askAsAdmin(`http://${admin()}/api/${path}`, body);
    return { status: response.status, ...(await response.json()) };
  };

  it('takes its settings from the flags', async () => {
    expect((await ask('GET catalog/datacenters')).text).toBe('["east"]');
    expect((await ask('PUT kv/a', '', { token: 'another' })).status).toBe(403);
  });

  it('shows its locks and sessions to administrators, who can release a lock', async () => {
    const id = await session();
    const { fence: token } = await ask(`PUT kv/j%C3%B6b/.lock?acquire=${id}`);
    const lock = { name: 'jöb/.lock', holder: id, token };
    expect((await cluster.members[0]!.locks()).locks).toMatchObject([{ ...lock, door: 'consul' }]);
    expect((await api('locks')).locks).toMatchObject([{ ...lock, protocol: 'consul' }]);
    expect(await lockstep('inspect', 'jöb', '--admin', admin())).toContain(
      'held under a longer name: jöb/.lock',
    );
    expect((await api('leases')).leases).toMatchObject([{ protocol: 'consul', id, keys: 1 }]);
    for (const name of ['locks_held', 'leases']) {
      expect(await metrics()).toContain(`lockstep_${name}{protocol="consul"} 1\n`);
    }
    expect(await metrics()).toMatch(/^lockstep_requests_total\{protocol="consul"\} [1-9]/m);
    expect((await api('unlock', { name: lock.name, token })).status).toBe(200);
    expect((await ask('GET kv/j%C3%B6b/.lock')).text).not.toContain(id);
    const { history } = await api('lock?protocol=consul&name=j%C3%B6b/.lock');
    expect(history.map(({ kind, cause }) => cause ?? kind)).toEqual(['unlock', 'granted']);
  });

  it('lets administrators change its keys', async () => {
    const change = (fields: object) => api('key', { protocol: 'consul', key: 'app/a', ...fields });
    await ask('PUT kv/app/a?flags=9', 'old');
    expect((await change({ action: 'put', value: { text: 'new' } })).status).toBe(200);
    expect((await ask('GET kv/app/a')).text).toContain(`"Flags":9,"Value":"${btoa('new')}"`);
    expect((await change({ action: 'delete', ifRevision: 1 })).status).toBe(409);
    expect(await change({ action: 'delete' })).toMatchObject({ changed: true });
    expect(await change({ action: 'delete' })).toMatchObject({ changed: false });
  });

  it('shares a bridged lock with Redis, at each key that is named', async () => {
    const keys = ['--consul', 'tf/*/.lock', '--consul', 'leader/*'];
    const add = ['bridge', 'add', 'b/*', ...keys, '--admin', admin()];
    await expect(lockstep(...add)).rejects.toThrow('consul has its own password or users');
    expect(await lockstep(...add, '--cross-authentication')).toContain(
      'consul tf/*/.lock, consul/key leader/*',
    );
    const redis = await Redis.open(cluster.members[0]!.ports.redis);
    onTestFinished(() => redis.close());
    const id = await session();
    const token = await redis.call('SET', 'b/x', 'me', 'NX', 'FENCE');
    expect((await ask('GET kv/tf/x/.lock')).fence).toBe(token);
    expect((await ask(`PUT kv/leader/x?acquire=${id}`)).text).toBe('false');
    await redis.call('DEL', 'b/x');
    expect((await ask(`PUT kv/leader/x?acquire=${id}`)).fence).toBeGreaterThan(token as number);
    expect(await redis.call('SET', 'b/x', 'me', 'NX')).toBe(null);
    expect((await api('locks')).locks).toMatchObject([
      { protocol: 'bridge', holder: `consul/key: ${id}` },
    ]);
    expect(await metrics()).toContain('lockstep_locks_held{protocol="consul"} 0\n');
  });

  it('keeps keys, sessions, locks and services in a backup, and tokens go on rising', async () => {
    const Check = { TTL: '1h', Status: 'passing' };
    await ask('PUT agent/service/register', JSON.stringify({ Name: 'web', Tags: ['ä'], Check }));
    const checked = JSON.parse(
      (await ask('PUT session/create', '{"Checks":["service:web"]}')).text,
    );
    const listed = await api('keys?protocol=consul/services&flat=1');
    expect(listed.entries).toMatchObject([{ key: 'web web' }, { key: 'web web service:web' }]);
    const shown = ['get', 'web web', '--protocol', 'consul/services', '--admin', admin()];
    expect(await lockstep(...shown)).toContain('"Port":0');
    expect((await api('leases')).leases).toContainEqual(
      expect.objectContaining({ protocol: 'consul', kind: 'check', id: 'service:web' }),
    );
    const id = await session();
    const held = await ask(`PUT kv/kept?acquire=${id}&flags=18446744073709551615`, 'v');
    const saved = await ask('GET kv/kept');
    const file = join(cluster.directory, 'backup');
    await lockstep('snapshot', 'save', file, '--admin', admin());
    const later = await ask(`PUT kv/later?acquire=${id}`);
    const at = await freePort();
    const restored = await Cluster.start(
      1,
      [...flags, '--listen-consul', `127.0.0.1:${at}`],
      restoring(file),
    );
    onTestFinished(() => restored.stop());
    expect((await ask(`GET kv/later?index=${later.fence}`, '', { at })).status).toBe(404);
    expect(await ask('GET kv/kept', '', { at })).toEqual({ ...saved, fence: held.fence });
    expect((await ask(`PUT kv/later?acquire=${id}`, '', { at })).fence).toBeGreaterThan(
      later.fence,
    );
    for (const line of ['GET health/service/web?passing', `GET session/info/${checked.ID}`]) {
      expect(await ask(line, '', { at })).toEqual(await ask(line));
    }
    await ask('PUT agent/check/fail/service:web', '', { at });
    expect((await ask(`GET session/info/${checked.ID}`, '', { at })).text).toBe('[]');
  });
});
