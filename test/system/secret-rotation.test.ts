// @module-tag release

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { get, type IncomingMessage } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { saslLogin } from '../../packages/adapter-zookeeper/test/sasl-client.ts';
import { SocketClient } from '../../packages/adapter-zookeeper/test/socket-client.ts';
import { Cluster, MAIN, type Member } from '../support/cluster.ts';
import { freePort } from '../support/ports.ts';
import { Redis } from '../support/redis.ts';
import { until } from '../support/until.ts';

const [OLD, NEW] = ['the-old-secret-0123456789', 'the-new-secret-0123456789'];
const directory = mkdtempSync(join(tmpdir(), 'lockstep-test-'));
const pathOf = (name: string): string => join(directory, name);
const jaas = (password: string): string =>
  `Server {\n org.apache.zookeeper.server.auth.DigestLoginModule required\n` +
  ` user_ada="${password}";\n};\n`;

function replace(name: string, text: string): void {
  writeFileSync(pathOf('next'), text);
  renameSync(pathOf('next'), pathOf(name));
}

let cluster: Cluster;
let member: Member;
let consulPort: number;
beforeAll(async () => {
  for (const name of ['redis', 'consul', 'admin', 'jwt']) replace(name, `${OLD}\n`);
  replace('jaas', jaas(OLD));
  replace('zoo.cfg', `java.security.auth.login.config=${pathOf('jaas')}`);
  consulPort = await freePort();
  cluster = await Cluster.start(1, [
    ...['--redis-password-file', pathOf('redis'), '--admin-token-file', pathOf('admin')],
    ...['--consul-token-file', pathOf('consul'), '--listen-consul', `127.0.0.1:${consulPort}`],
    ...['--zoo-cfg', pathOf('zoo.cfg')],
  ]);
  member = cluster.members[0]!;
});
afterAll(async () => {
  await cluster?.stop();
  rmSync(directory, { recursive: true });
});

const logs = (line: RegExp, of = member): Promise<void> =>
  until(
    () => line.test(of.output),
    20_000,
    () => `${line} in ${of.output}`,
  );
const bearing = (token: string) => ({ authorization: `Bearer ${token}` });
const admin = (path: string): string => `http://127.0.0.1:${member.ports.admin}${path}`;

const PORTS: Record<string, (secret: string) => Promise<boolean>> = {
  async redis(secret) {
    const client = await Redis.open(member.ports.redis);
    return (await client.call('AUTH', secret).finally(() => client.close())) === 'OK';
  },
  async consul(secret) {
    const url = `http://127.0.0.1:${consulPort}/v1/session/list`;
    return (await fetch(url, { headers: bearing(secret) })).ok;
  },
  admin: async (secret) => (await fetch(admin('/locks'), { headers: bearing(secret) })).ok,
};

describe.concurrent.each(Object.entries(PORTS))('the %s secret', (name, accepts) => {
  const accepted = () => Promise.all([OLD, NEW].map(accepts));
  const kept = (why: string) => logs(new RegExp(`warn Keeping the previous.*${name}.*${why}`));

  it('is rotated without a restart, and survives bad files', async () => {
    expect(await accepted()).toEqual([true, false]);
    replace(name, `${OLD}\r\n${NEW}\r\n`);
    expect(await accepted()).toEqual([true, true]);
    rmSync(pathOf(name));
    await kept('ENOENT');
    expect(await accepted()).toEqual([true, true]);
    for (const [text, why] of [
      ['', '0 lines'],
      [`#${OLD}\n${NEW}\n`, 'line 1 looks like a comment'],
      [`${NEW}\n${NEW}1\n${NEW}2`, '3 lines'],
    ] as const) {
      replace(name, text);
      expect(await Promise.all(['', `#${OLD}`].map(accepts))).toEqual([false, false]);
      expect(await accepted()).toEqual([true, true]);
      await kept(why);
    }
    replace(name, NEW);
    await logs(new RegExp(`Reloaded .*${name}: 1 `));
    expect(await accepted()).toEqual([false, true]);
    expect(member.output).not.toContain('-secret-');
  });
});

it('ends the console logins and the streams of a withdrawn admin token, and no others', async () => {
  replace('admin', `${NEW}\n${OLD}\n`);
  const logIn = async (token: string) => {
    const request = { method: 'POST', body: JSON.stringify({ token }) };
    const headers = { 'content-type': 'application/json' };
    const answer = await fetch(admin('/api/login'), { ...request, headers });
    return { cookie: answer.headers.getSetCookie()[0]?.split(';')[0] ?? '' };
  };
  const watch = async (headers: Record<string, string>): Promise<IncomingMessage> => {
    const request = get(admin('/api/watch?protocol=etcd'), { headers, agent: false });
    const [response] = (await once(request, 'response')) as [IncomingMessage];
    expect(response.statusCode).toBe(200);
    return response.on('error', () => {}).resume();
  };
  const logins = [await logIn(OLD), await logIn(NEW)];
  const streams = await Promise.all([...logins, bearing(OLD), bearing(NEW)].map(watch));
  const flags = ['--admin', admin(''), '--admin-token-file', pathOf('admin')];
  await promisify(execFile)(process.execPath, [MAIN, 'locks', ...flags]);

  replace('admin', NEW);
  const answers = await Promise.all(logins.map((headers) => fetch(admin('/locks'), { headers })));
  expect(answers.map(({ status }) => status)).toEqual([401, 200]);
  await until(() => streams[0]!.destroyed && streams[2]!.destroyed, 20_000);
  expect(streams.map(({ destroyed }) => destroyed)).toEqual([true, false, true, false]);
  for (const stream of streams) stream.destroy();
});

it('reloads the SASL users, and logs why a login fails', async () => {
  const logsIn = async (user: string, password: string): Promise<boolean> => {
    const client = await SocketClient.dial(`127.0.0.1:${member.ports.zookeeper}`);
    await client.handshake();
    return (
      (await saslLogin(client, user, password).finally(() => client.socket.destroy())) === 'ok'
    );
  };
  expect([await logsIn('ada', OLD), await logsIn('ada', NEW)]).toEqual([true, false]);
  replace('jaas', jaas(NEW));
  expect([await logsIn('ada', OLD), await logsIn('ada', NEW)]).toEqual([false, true]);
  replace('jaas', jaas(OLD).slice(0, -6));
  expect([await logsIn('ada', OLD), await logsIn('ada', NEW)]).toEqual([false, true]);
  await logs(/Keeping the previous.*jaas.*line 3/);
  expect(await logsIn('eve\nforged', NEW)).toBe(false);
  await logs(/SASL login from 127\.0\.0\.1 failed: the JAAS file has no user "eve\\nforged"/);
  expect(member.output.match(/the password of "ada" is wrong/g)).toHaveLength(1);
  expect(member.output).not.toContain('-secret-');
});

it("reloads the key of etcd's signed tokens", async ({ onTestFinished }) => {
  // With an admin token, a client could not turn authentication on.
  const option = `jwt,sign-method=HS256,priv-key=${pathOf('jwt')}`;
  const own = await Cluster.start(1, ['--auth-token', option, '--bcrypt-cost', '4']);
  onTestFinished(() => own.stop());
  const signer = own.members[0]!;
  const call = async (path: string, body: object, token?: string) => {
    const headers = token === undefined ? {} : { authorization: token };
    const url = `http://127.0.0.1:${signer.ports.etcd}/v3/${path}`;
    return fetch(url, { method: 'POST', body: JSON.stringify(body), headers });
  };
  const root = { name: 'root', password: 'r' };
  const logIn = async () =>
    ((await (await call('auth/authenticate', root)).json()) as { token: string }).token;
  const reads = async (token: string) => (await call('kv/range', { key: 'YQ==' }, token)).ok;
  await call('auth/user/add', root);
  await call('auth/user/grant', { user: 'root', role: 'root' });
  await call('auth/enable', {});
  const first = await logIn();
  replace('jwt', '');
  await logs(/Keeping the previous.*jwt.*empty/, signer);
  expect(await reads(first)).toBe(true);
  replace('jwt', NEW);
  await logs(/Reloaded .*jwt/, signer);
  expect([await reads(first), await reads(await logIn())]).toEqual([false, true]);
});
