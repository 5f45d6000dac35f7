// @module-tag release

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  AuthTable,
  CALLERS,
  judged,
  ROWS,
  type Row,
} from '../../packages/adapter-etcd/test/auth-table.ts';
import { EtcdSession } from './etcd-session.ts';
import {
  ETCD_NEWEST,
  type EtcdTarget,
  etcdctls,
  startOurs,
  startReference,
} from './etcd-targets.ts';

const required = process.env.CI !== undefined;

const CHEAP_HASHES = ['--bcrypt-cost', '4'];

/** The table that our adapter is held to is etcd's own: this asks etcd. */
describe.runIf(ETCD_NEWEST !== undefined || required)('etcd itself, with authentication on', () => {
  let etcd: EtcdTarget;
  let table: AuthTable;

  beforeAll(async () => {
    etcd = await startReference(ETCD_NEWEST, CHEAP_HASHES);
    table = new AuthTable(`http://${etcd.endpoints}`);
    await table.setUp();
  });
  afterAll(() => etcd.close());

  it.each(ROWS)('%s %j', async (...[path, body, ...expected]: Row) => {
    for (const [at, caller] of CALLERS.entries()) {
      const wanted = expected[at]!;
      const outcome = judged(await table.ask(caller, path, body), wanted);
      expect(`${caller}: ${outcome}`).toBe(`${caller}: ${wanted}`);
    }
  });
});

describe.runIf(ETCD_NEWEST !== undefined || required)('etcdctl', () => {
  const SCRIPT: readonly string[] = [
    'auth enable',
    'user add root:r',
    'user add ann:a',
    'user add ann:a',
    'user add cert --no-password',
    'role add clerk',
    'role add clerk',
    'role grant-permission clerk readwrite a c',
    'role grant-permission clerk read r',
    'role grant-permission clerk write --prefix w',
    'role grant-permission clerk read --from-key x',
    'role grant-permission none read r',
    'role get clerk',
    'role revoke-permission clerk r',
    'role revoke-permission clerk r',
    'role get clerk -w json',
    'user grant-role ann clerk',
    'user grant-role ann none',
    'user grant-role root root',
    'auth enable',
    'auth enable',
    'get a',
    '--user ann:wrong get a',
    '--user joe:x get a',
    '--user cert:x get a',
    '--user ann:a put a 1',
    '--user ann:a get a c',
    '--user ann:a get a d',
    '--user ann:a get --from-key y',
    '--user ann:a put w1 1 --prev-kv',
    '--user ann:a del r',
    '--user ann:a endpoint health',
    '--user ann:a compact 2',
    '--user ann:a defrag',
    '--user ann:a user list',
    '--user ann:a user get ann',
    '--user ann:a user get root',
    '--user ann:a role get clerk',
    '--user ann:a lease grant 9000000001',
    '--user root:r user get ann --detail',
    '--user root:r user list',
    '--user root:r role list',
    '--user root:r user revoke-role root root',
    '--user root:r user delete root',
    '--user root:r role delete clerk',
    '--user root:r user get ann',
    '--user ann:a get a',
    '--user root:r user delete ann',
    '--user ann:a get a',
    '--user root:r auth disable',
    'get a',
    '--user root:r get a',
  ];

  it.each(etcdctls())('%s sees no difference', async (etcdctl) => {
    const targets = await Promise.all([
      startReference(ETCD_NEWEST, CHEAP_HASHES),
      startOurs('any'),
    ]);
    const sessions = targets.map(({ endpoints }) => new EtcdSession(etcdctl, endpoints));
    const [reference, ours] = await Promise.all(
      sessions.map(async (session) => {
        for (const line of SCRIPT) await session.run(line.split(' '));
        return session.transcript;
      }),
    );
    await Promise.all(targets.map((target) => target.close()));
    expect(ours).toEqual(reference);
  });
});
