import { SINCE } from '@lockstep/model';
import { tenantsOf, usageOf } from '@lockstep/tenants';
import {
  type AddedTenant,
  addSecret,
  addTenant,
  revokeSecrets,
  setAuth,
  type TenantOptions,
} from '@lockstep/tenants/testing';
import { describe, expect, it, onTestFinished } from 'vitest';
import { ManualClock } from '../../../test/support/manual-clock.ts';
import type { ConsulOptions } from '../src/index.ts';
import { BlockingQueries, QUERIES_MAX } from '../src/local/blocking-queries.ts';
import { ROUTES } from '../src/session/api.ts';
import { TENANT_RULES } from '../src/session/tenant-rules.ts';
import { ENTRIES } from '../src/state/keyspaces.ts';
import { VERBS } from '../src/state/operation.ts';
import { type Call, TRUE } from '../src/wire/call.ts';
import { type Answer, openPort, openReplica, random, scheduler } from './open-port.ts';

const PATIENT = { timeout: 60_000, interval: 10 };
const UNKNOWN_ID = '11111111-1111-4111-1111-111111111111';
const txn = (...operations: object[]) => operations.map((KV) => ({ KV }));

/** Tenant `pay` holds `pay/hidden` by a session named `hidden`. Tenant `web` has the options. */
async function twoTenants(options: TenantOptions = {}, port: Partial<ConsulOptions> = {}) {
  const open = await openPort(port);
  const as = (token: string) => (line: string, body?: unknown) =>
    open.ask(line, body, { 'X-Consul-Token': token });
  const pay = as((await addTenant(open.replica, 'pay')).secret);
  const { secret } = await addTenant(open.replica, 'web', options);
  const web = as(secret);
  const idOf = async (answer: Promise<Answer>): Promise<string> =>
    JSON.parse((await answer).text).ID;
  const payId = await idOf(pay('PUT session/create', { Name: 'hidden', TTL: '10s' }));
  const webId = await idOf(web('PUT session/create', { TTL: '10s' }));
  expect((await pay(`PUT kv/pay/hidden?acquire=${payId}`, 'hidden')).text).toBe('true');
  /** Lets the delay after a wrong secret pass. */
  const hurry = (): void => {
    const time = setInterval(() => open.clock.advance(100), 5);
    onTestFinished(() => clearInterval(time));
  };
  return { ...open, as, pay, web, secret, payId, webId, hurry };
}

/** Every request that names one key, and whether it writes. */
function requestsFor(
  key: string,
  Session: string,
): [line: string, body: unknown, writes: boolean][] {
  const reads = ['', '?raw', '?stale', '?index=1'].map((query) => `GET kv/${key}${query}`);
  const writes = [
    ...['', '?cas=0', `?acquire=${Session}`, `?release=${Session}`].map(
      (query) => `PUT kv/${key}${query}`,
    ),
    ...['', '?cas=1', '?recurse'].map((query) => `DELETE kv/${key}${query}`),
  ];
  const verbs = VERBS.filter((verb) => verb !== 'get-tree').map((Verb) => {
    const operations = txn({ Verb: 'get-or-empty', Key: 'web/own' }, { Verb, Key: key, Session });
    return ['PUT txn', operations, !/^(get|check)/.test(Verb)] as [string, unknown, boolean];
  });
  const plain = (lines: string[], isWrite: boolean) =>
    lines.map((line) => [line, '', isWrite] as [string, unknown, boolean]);
  return [...plain(reads, false), ...plain(writes, true), ...verbs];
}

it('has a rule for tenants for exactly the endpoints that it serves', () => {
  const endpoints = ROUTES.flatMap(({ path, methods }) =>
    Object.keys(methods).map((method) => `${method} ${path}`),
  );
  expect(Object.keys(TENANT_RULES).sort()).toEqual(endpoints.sort());
});

describe('a tenant', () => {
  it("is refused another's keys, present or absent, and served its own", async () => {
    const { web, webId, replica } = await twoTenants();
    const { revision } = replica.state;
    for (const key of ['pay/hidden', 'pay/absent', 'web', 'website/a']) {
      for (const [line, body] of requestsFor(key, webId)) {
        const { status, text } = await web(line, body);
        const refusal = `Permission denied: tenant web does not own '${key}'`;
        expect([status, text.slice(0, refusal.length)], line).toEqual([403, refusal]);
      }
    }
    expect((await web('DELETE kv/?recurse')).status).toBe(403);
    expect((await web('PUT txn', txn({ Verb: 'delete-tree', Key: '' }))).status).toBe(403);
    expect(replica.state.revision).toBe(revision);
    await web('PUT kv/web/a', 'v');
    for (const [line, body] of requestsFor('web/a', webId)) {
      expect([200, 409], line).toContain((await web(line, body)).status);
    }
  });

  it('reads a read-only prefix, and cannot write it', async () => {
    const prefixes = [{ space: 'consul', prefix: 'shared/', isReadOnly: true }];
    const { ask, web, webId } = await twoTenants({ prefixes });
    await ask('PUT kv/shared/a', 'v');
    for (const [line, body, writes] of requestsFor('shared/a', webId)) {
      expect(writes ? [403] : [200, 409], line).toContain((await web(line, body)).status);
    }
  });

  it('lists only what it may read, in every way', async () => {
    const prefixes = [{ space: 'consul', prefix: 'pa-shared/', isReadOnly: true }];
    const { ask, web } = await twoTenants({ prefixes });
    for (const key of ['other', 'pa-shared/a', 'web/b']) await ask(`PUT kv/${key}`);
    const keysIn = ({ text }: Answer) => [...text.matchAll(/"Key":"(.*?)"/g)].map(([, key]) => key);
    const tree = (Key: string) => ({ Verb: 'get-tree', Key });
    const both = ['pa-shared/a', 'web/b'];
    expect(keysIn(await web('GET kv/?recurse'))).toEqual(both);
    expect((await web('GET kv/?keys&separator=/')).text).toBe('["pa-shared/","web/"]');
    expect((await web('GET kv/pa?keys')).text).toBe('["pa-shared/a"]');
    expect(await web('GET kv/pay/?recurse')).toMatchObject({ status: 404, index: 1 });
    const trees = [tree('pay/'), tree('p'), tree('w'), tree('web/')];
    expect(keysIn(await web('PUT txn', txn(...trees)))).toEqual([...both, 'web/b']);
    const write = { Verb: 'delete', Key: 'web/none' };
    expect(keysIn(await web('PUT txn', txn(write, ...trees)))).toEqual([...both, 'web/b']);
  });

  it('has an index for an empty prefix that follows its own keys beside it', async () => {
    const { pay, web, queries } = await twoTenants();
    await web('PUT kv/web/config/app/a', '1');
    const line = 'GET kv/web/config/app,dev/?recurse';
    const { index } = await web(line);
    const waiting = web(`${line}&index=${index}`);
    await expect.poll(queries).toBe(1);
    await pay('PUT kv/pay/config/app/a');
    expect([(await web(line)).index, queries()]).toEqual([index, 1]);
    await web('PUT kv/web/config/app/a', '2');
    const changed = { status: 404, index: (await web('GET kv/web/config/app/a')).index };
    expect([await waiting, await web(`${line}&index=${index}`)]).toMatchObject([changed, changed]);
  });

  it("waits for its own changes, with an index that another's do not move", async () => {
    const { pay, queries, web } = await twoTenants();
    await web('PUT kv/web/a');
    const lines = ['GET kv/?recurse', 'GET kv/web/b?raw', 'GET kv/web/b?keys'];
    const indexes = () => Promise.all(lines.map(async (line) => (await web(line)).index));
    const before = await indexes();
    const waiting = lines.map((line, at) => web(`${line}&index=${before[at]}`));
    await expect.poll(queries, PATIENT).toBe(3);
    for (const line of ['PUT kv/pay/x', 'DELETE kv/pay/x']) await pay(line);
    expect([await indexes(), queries()]).toEqual([before, 3]);
    await web('PUT kv/web/b');
    const { index } = await web('GET kv/web/b');
    expect(await Promise.all(waiting)).toMatchObject(Array(3).fill({ status: 200, index }));
    await web('DELETE kv/web/b');
    expect(await indexes()).toEqual(Array(3).fill(index + 1));
  });

  it("gets the same answers for another's session as for an unknown one", async () => {
    const { pay, payId, replica, web, webId } = await twoTenants();
    await web('PUT kv/web/a');
    const { revision } = replica.state;
    const answers = async (Session: string) => {
      const requests: [string, unknown?][] = [
        [`GET session/info/${Session}`],
        [`PUT session/renew/${Session}`],
        [`PUT session/destroy/${Session}`],
        [`PUT kv/web/a?acquire=${Session}`],
        [`PUT kv/web/a?release=${Session}`],
        ...['lock', 'unlock', 'check-session'].map((Verb): [string, unknown] => [
          'PUT txn',
          txn({ Verb, Key: 'web/a', Session }),
        ]),
      ];
      const all = await Promise.all(requests.map(([line, body]) => web(line, body)));
      return all.map(({ status, text }) => `${status} ${text.replaceAll(Session, 'ID')}`);
    };
    expect(await answers(payId)).toEqual(await answers(UNKNOWN_ID));
    expect(replica.state.revision).toBe(revision);
    expect((await pay(`PUT session/renew/${payId}`)).status).toBe(200);
    for (const line of ['GET session/list', 'GET session/node/n1', `GET session/info/${webId}`]) {
      expect(JSON.parse((await web(line)).text), line).toMatchObject([{ ID: webId }]);
    }
    expect((await web('PUT session/create', { Name: 'n'.repeat(513) })).status).toBe(400);
  });

  it('can renew, release and delete when it is full, and the other notices nothing', async () => {
    const { pay, payId, replica, web, webId } = await twoTenants({ quotaBytes: 1024 * 1024 });
    await web(`PUT kv/web/lock?acquire=${webId}`);
    await expect
      .poll(
        () => usageOf(replica.state, tenantsOf(replica.state).named('web')!)?.isCounting,
        PATIENT,
      )
      .toBe(false);
    const value = 'v'.repeat(400_000);
    for (const key of ['a', 'b']) expect((await web(`PUT kv/web/${key}`, value)).text).toBe('true');
    expect(await web('PUT kv/web/c', value)).toMatchObject({
      status: 500,
      text: expect.stringContaining("tenant's quota"),
    });
    expect((await pay(`PUT kv/pay/new?acquire=${payId}`, value)).text).toBe('true');
    expect((await web(`PUT session/renew/${webId}`)).status).toBe(200);
    for (const line of [
      `PUT kv/web/lock?release=${webId}`,
      'DELETE kv/web/a',
      `PUT session/destroy/${webId}`,
    ]) {
      expect((await web(line)).text, line).toBe('true');
    }
    expect((await web('PUT kv/web/c', value)).text).toBe('true');
  });

  it('gets 429 beyond its blocking queries and its connections', async () => {
    const { queries, web } = await twoTenants({ watchesMax: 1, connectionsMax: 2 });
    const waiting = web('GET kv/web/a?index=1');
    await expect.poll(queries, PATIENT).toBe(1);
    expect(await web('GET kv/web/b?index=1')).toMatchObject({
      status: 429,
      text: expect.stringContaining('blocking queries'),
    });
    const both = await Promise.all([web('GET kv/web/a'), web('GET kv/web/a')]);
    expect(both.map(({ status }) => status).sort()).toEqual([404, 429]);
    void waiting.catch(() => {});
  });

  it("leaves a part of the member's blocking queries to the others", async () => {
    const clock = new ManualClock();
    const replica = await openReplica(clock);
    const [pay, web] = [await addTenant(replica, 'pay'), await addTenant(replica, 'web')];
    const queries = new BlockingQueries(replica, { clock, random, scheduler });
    onTestFinished(() => queries.close());
    const options = { consistency: 'stale', index: 1, waitMs: 1000 } as const;
    const indexes = () => ({ index: 1, changedAt: 0 });
    const read = { keyspace: ENTRIES, key: 'k', isPrefix: false, indexes, answer: () => TRUE };
    const calls: Call[] = [];
    /** Resolves to how many of them wait. */
    async function wait({ principal }: AddedTenant, count: number): Promise<number> {
      const before = queries.size;
      let refused = 0;
      for (let i = 0; i < count; i++) {
        const call = { principal, reply: () => void refused++ } as unknown as Call;
        calls.push(call);
        queries.serve(call, options, read);
      }
      await expect.poll(() => queries.size - before + refused, PATIENT).toBe(count);
      return count - refused;
    }
    expect(await wait(web, QUERIES_MAX)).toBe(QUERIES_MAX / 2);
    expect(await wait(pay, 1)).toBe(1);
    for (const call of calls.slice(0, 2)) call.onAbandoned!();
    expect(await wait(web, 1)).toBe(1);
  });
});

describe('a login', () => {
  it('takes a secret in every form of a token, and refuses a wrong one', async () => {
    const { as, ask, hurry, replica, secret } = await twoTenants();
    const forms = [
      ['', { Authorization: `Bearer ${secret}` }],
      [`?token=${secret}`, {}],
    ] as const;
    for (const [query, headers] of forms) {
      expect((await ask(`PUT kv/web/a${query}`, '', headers)).status).toBe(200);
      expect((await ask(`GET kv/pay/hidden${query}`, '', headers)).status).toBe(403);
    }
    expect([...replica.clients.all()].map((one) => one.connection.describe().user)).toEqual([
      'web',
    ]);
    hurry();
    for (const wrong of [
      secret.slice(0, -1),
      secret.slice(0, -1) + (secret.endsWith('a') ? 'b' : 'a'),
    ]) {
      expect(await as(wrong)('PUT kv/web/a', 'v')).toMatchObject({
        status: 403,
        text: 'ACL not found',
      });
    }
  });

  it('ends with its secret, whose blocking query is closed', async () => {
    const { as, hurry, queries, replica, web } = await twoTenants();
    const closed = expect(web('GET kv/web/a?index=1')).rejects.toThrow('socket hang up');
    await expect.poll(queries, PATIENT).toBe(1);
    await revokeSecrets(replica, 'web');
    await closed;
    const { secret } = await addSecret(replica, 'web');
    expect((await as(secret)('PUT kv/web/a')).text).toBe('true');
    hurry();
    expect((await web('GET kv/web/a')).status).toBe(403);
  });

  it("is needed after `auth enable`, also on a connection that was a tenant's", async () => {
    const { as, ask, queries, replica, web } = await twoTenants();
    expect((await as('ignored')('GET kv/pay/hidden')).status).toBe(200);
    await web('GET kv/web/a');
    const closed = expect(ask('GET kv/a?index=1000')).rejects.toThrow('socket hang up');
    await expect.poll(queries, PATIENT).toBe(1);
    await setAuth(replica, true);
    await closed;
    for (const line of ['GET kv/a', 'PUT txn', 'GET session/list', 'GET agent/self']) {
      expect(await ask(line), line).toMatchObject({ status: 403, text: 'Permission denied' });
    }
    expect((await as('ignored')('GET kv/a')).text).toBe('ACL not found');
    expect((await ask('GET status/leader')).status).toBe(200);
    for (const line of ['GET agent/self', 'PUT kv/web/a'])
      expect((await web(line)).status).toBe(200);
  });

  it('is checked only once the member has caught up', async () => {
    const { ask, replica } = await openPort({}, SINCE.tenants);
    replica.setServing(false);
    replica.setContact(false);
    const enabled = setAuth(replica, true);
    const written = ask('PUT kv/a');
    await expect.poll(() => [...replica.clients.all()][0]?.requests, PATIENT).toBe(1);
    replica.setContact(true);
    await Promise.allSettled([enabled, written]);
    expect(replica.state.revision).toBe(1);
  });

  it("by the port's token still reaches everything, and `auth enable` leaves it open", async () => {
    const token = 'the-token-of-this-test';
    const { as, pay, queries, replica } = await twoTenants({}, { token });
    const waiting = as(token)('GET kv/pay/new?index=1000&raw&wait=1m');
    await expect.poll(queries, PATIENT).toBe(1);
    await setAuth(replica, true);
    expect((await as(token)('GET kv/pay/hidden?raw')).text).toBe('hidden');
    expect([(await pay('GET kv/web/a')).status, queries()]).toEqual([403, 1]);
    void waiting.catch(() => {});
  });
});
