// @module-tag change

import { once } from 'node:events';
import { request } from 'node:http';
import { BinaryReader, BinaryWriter, FEATURE_LEVEL, UnknownFormatError } from '@lockstep/model';
import { encodeSetOption, QUOTA_OPTION } from '@lockstep/state-machine';
import { tenantsOf, usageOf } from '@lockstep/tenants';
import { addTenant, type TenantOptions } from '@lockstep/tenants/testing';
import { describe, expect, it, vi } from 'vitest';
import { consulAdapter } from '../src/index.ts';
import { deregister, encodeReport, register, report } from '../src/procedures/services.ts';
import { insistentTxn } from '../src/procedures/txn.ts';
import { SERVICE_ROUTES } from '../src/session/services/routes.ts';
import { CATALOG } from '../src/state/services/catalog.ts';
import {
  CATALOG_REVISIONS,
  CHECK_LEASE,
  type Check,
  type Item,
  SESSION_CHECKS,
  type Service,
} from '../src/state/services/records.ts';
import { apply, openPort } from './open-port.ts';

const PATIENT = { timeout: 60_000, interval: 10 };
const REGISTER = 'PUT agent/service/register';
const PASSING = { TTL: '10s', Status: 'passing' };
const web = (more: object = {}) => ({
  Name: 'web',
  ID: 'w1',
  Address: '10.0.0.1',
  Check: PASSING,
  ...more,
});

async function withService(more: object = {}) {
  const port = await openPort({}, FEATURE_LEVEL);
  expect((await port.ask(REGISTER, web(more))).status).toBe(200);
  const statusOf = async (id = 'service:w1') => (await port.json('GET agent/checks'))[id]?.Status;
  return { ...port, statusOf };
}

describe('a check', () => {
  it('turns critical when its TTL lapses, not before, and passes again', async () => {
    const { ask, json, pass, statusOf } = await withService();
    for (let round = 0; round < 3; round++) {
      pass(9999);
      expect(await statusOf()).toBe('passing');
      await ask('PUT agent/check/pass/service:w1?note=fine');
    }
    pass(10_000);
    expect(await json('GET health/service/web?passing')).toEqual([]);
    expect(await json('GET health/checks/web')).toMatchObject([
      { Status: 'critical', Output: 'TTL expired (last output before timeout follows): fine' },
    ]);
    await ask('PUT agent/check/pass/service:w1');
    expect(await json('GET health/service/web?passing')).toHaveLength(1);
  });

  it.each(['pass', 'fail'])('costs no command and wakes nobody when %s repeats', async (verb) => {
    const { ask, replica, queries, pass } = await withService();
    const line = `PUT agent/check/${verb}/service:w1?note=same`;
    await ask(line);
    const { index } = await ask('GET health/service/web');
    const waiting = ask(`GET health/service/web?index=${index}`);
    await expect.poll(queries, PATIENT).toBe(1);
    const submit = vi.spyOn(replica, 'submit');
    for (let round = 0; round < 3; round++) {
      pass(9000);
      expect((await ask(line)).status).toBe(200);
    }
    expect(submit).not.toHaveBeenCalled();
    await ask(REGISTER, web());
    expect([replica.state.revision, queries()]).toEqual([index, 1]);
    await ask('PUT agent/check/warn/service:w1');
    expect(submit).toHaveBeenCalledTimes(2);
    expect((await waiting).text).toContain('"warning"');
  });

  it('passes although its member had not yet applied an earlier failure', async () => {
    const { ask, replica, statusOf } = await withService();
    const renew = replica.renew.bind(replica);
    vi.spyOn(replica, 'renew').mockImplementationOnce((...given) => {
      const failure = encodeReport({ id: 'service:w1', status: 'critical', output: '' });
      void apply(replica, failure).then(() => renew(...given));
    });
    await ask('PUT agent/check/pass/service:w1');
    expect(await statusOf()).toBe('passing');
  });

  it('takes a new TTL from a new registration', async () => {
    const { ask, pass, statusOf } = await withService();
    await ask(REGISTER, web({ Check: { TTL: '30s' } }));
    pass(29_999);
    expect(await statusOf()).toBe('passing');
    pass(1);
    expect(await statusOf()).toBe('critical');
  });

  it('removes its service after DeregisterCriticalServiceAfter, unless it recovers', async () => {
    const Checks = [{ ...PASSING, DeregisterCriticalServiceAfter: '2m' }, { TTL: '1h' }];
    const { ask, text, pass, replica } = await withService({ Check: null, Checks });
    pass(10_000);
    pass(119_000);
    await ask('PUT agent/check/pass/service:w1:1');
    pass(5000);
    await ask('PUT agent/check/fail/service:w1:1');
    for (const ms of [60_000, 59_999]) pass(ms);
    expect(await text('GET catalog/services')).toBe('{"web":[]}');
    pass(1);
    expect(await text('GET catalog/services')).toBe('{}');
    expect([replica.state.size(CATALOG), replica.state.leaseCount(CHECK_LEASE)]).toEqual([0, 0]);
    expect((await ask('PUT agent/check/pass/service:w1:1')).status).toBe(404);
  });

  it('follows its service to a new name', async () => {
    const { ask, json, text, pass } = await withService();
    await ask(REGISTER, web({ Name: 'shop', Check: null }));
    expect(await text('GET health/checks/web')).toBe('[]');
    expect(await json('GET health/checks/shop')).toMatchObject([{ Status: 'passing' }]);
    pass(10_000);
    expect(await json('GET health/checks/shop')).toMatchObject([{ Status: 'critical' }]);
  });
});

describe('a session with a check', () => {
  const ENDS: [string, string, object?][] = [
    ['lapses', ''],
    ['fails', 'PUT agent/check/fail/service:w1'],
    ['is updated to critical', 'PUT agent/check/update/service:w1', { Status: 'critical' }],
    ['is removed', 'PUT agent/check/deregister/service:w1'],
    ['loses its service', 'PUT agent/service/deregister/w1'],
    ['is replaced', `${REGISTER}?replace-existing-checks`, web({ Check: null })],
  ];
  it.each(ENDS)('ends, with its lock-delay, when the check %s', async (_, line, body) => {
    const { ask, text, json, session, pass, replica } = await withService();
    await ask('PUT agent/check/register', { Name: 'disk', TTL: '1h', Status: 'passing' });
    const holder = await session({ NodeChecks: ['disk'], ServiceChecks: [{ ID: 'service:w1' }] });
    await session({ Checks: ['service:w1', 'service:w1'] });
    const next = await session({ Checks: ['disk'] });
    await ask(`PUT kv/lock?acquire=${holder}`);
    await ask('PUT agent/check/warn/service:w1');
    await ask(REGISTER, web({ Tags: ['new'] }));
    pass(9999);
    expect(await json('GET session/list')).toHaveLength(3);
    if (line === '') pass(1);
    else await ask(line, body);
    expect(await json('GET session/list')).toMatchObject([{ ID: next }]);
    expect(await text(`PUT kv/lock?acquire=${next}`)).toBe('false');
    pass(15_000);
    expect(await text(`PUT kv/lock?acquire=${next}`)).toBe('true');
    await ask(`PUT session/destroy/${next}`);
    expect(replica.state.size(SESSION_CHECKS)).toBe(0);
  });
});

it('logs each refused registration, because clients may ignore the reply', async () => {
  const lines: string[] = [];
  const { ask } = await openPort({ logRefusal: (line) => lines.push(line) }, FEATURE_LEVEL);
  await ask(REGISTER, web());
  await ask(REGISTER, web({ Address: '10.0.0.2' }));
  await ask(REGISTER, web({ ID: 'w2', Check: { HTTP: 'http://web.invalid', Interval: '9s' } }));
  expect(lines).toEqual([
    expect.stringMatching(
      /^Refused a Consul registration from 127.0.0.1: .*"w1" is live at "10.0.0.1"/,
    ),
    expect.stringContaining('TTL'),
  ]);
});

describe('an id', () => {
  it('is refused under another address until its TTLs have lapsed', async () => {
    const { ask, json, pass } = await withService({ Check: { TTL: '10s' } });
    const moved = web({ Address: '10.0.0.2' });
    expect(await ask(REGISTER, moved)).toMatchObject({
      status: 409,
      text: expect.stringContaining('The service ID "w1" is live at "10.0.0.1"'),
    });
    const thief = web({ ID: 'w2', Check: { ...PASSING, CheckID: 'service:w1' } });
    expect((await ask(REGISTER, thief)).status).toBe(409);
    expect(await json('GET catalog/service/web')).toMatchObject([{ ServiceAddress: '10.0.0.1' }]);
    pass(10_000);
    expect((await ask(REGISTER, moved)).status).toBe(200);
    expect(await json('GET health/service/web?passing')).toMatchObject([
      { Service: { Address: '10.0.0.2' } },
    ]);
  });

  it.runIf(process.platform === 'linux')("has its client's address if it names none", async () => {
    const { server, json } = await openPort({}, FEATURE_LEVEL);
    async function from(localAddress: string, what: string, body: object): Promise<number> {
      const place = { host: '127.0.0.1', port: server.port, localAddress, agent: false };
      const sent = request({ ...place, method: 'PUT', path: `/v1/agent/${what}/register` });
      const [response] = await once(sent.end(JSON.stringify(body)), 'response');
      return response.resume().statusCode;
    }
    for (const [what, body] of [
      ['service', { Name: 'a' }],
      ['check', { Name: 'c', TTL: '9s' }],
    ] as const) {
      const statuses = [];
      for (const last of [2, 3, 2]) statuses.push(await from(`127.0.0.${last}`, what, body));
      expect(statuses).toEqual([200, 200, 200]);
    }
    expect(await json('GET catalog/service/a')).toMatchObject([
      { Address: '127.0.0.2' },
      { Address: '127.0.0.3' },
    ]);
  });

  it('may have any characters, and stays apart from similar ones', async () => {
    const { ask, json } = await openPort({}, FEATURE_LEVEL);
    const ids = ['a', 'a b', 'a%20b', 'a\n', 'ä"<', '__proto__'];
    for (const ID of ids) await ask(REGISTER, web({ ID, Name: ID, Tags: [ID] }));
    for (const ID of ids) {
      const name = encodeURIComponent(ID);
      expect(await json(`GET health/service/${name}?tag=${name}`)).toMatchObject([
        { Service: { ID }, Checks: [{}, { CheckID: `service:${ID}` }] },
      ]);
    }
    expect(Object.keys(await json('GET catalog/services')).sort()).toEqual(ids.sort());
  });
});

it('wakes only the queries whose result changes, also by a removal', async () => {
  const { ask, queries } = await withService();
  await ask(REGISTER, { Name: 'webs' });
  const waitFor = async (path: string) =>
    ask(`GET ${path}?index=${(await ask(`GET ${path}`)).index}`);
  const [health, other, names] = [
    'health/service/web',
    'health/service/webs',
    'catalog/services',
  ].map(waitFor);
  await expect.poll(queries, PATIENT).toBe(3);
  await ask('PUT agent/check/deregister/service:w1');
  expect(JSON.parse((await health!).text)[0].Checks).toHaveLength(1);
  expect(queries()).toBe(2);
  await ask('PUT agent/service/deregister/webs');
  expect([(await other!).text, (await names!).text]).toEqual(['[]', '{"web":[]}']);
});

it('refuses what it would not do, and stores nothing', async () => {
  const { ask, replica } = await openPort({}, FEATURE_LEVEL);
  const probes = [
    'HTTP',
    'tcp',
    'UDP',
    'GRPC',
    'H2PING',
    'Script',
    'docker_container_id',
    'AliasService',
    'OSService',
  ];
  const bodies: [object, string][] = [
    ...[...probes.map((name) => ({ [name]: 'x' })), { Args: ['x'] }, { ScriptArgs: ['x'] }].map(
      (probe): [object, string] => [{ Check: { ...probe, TTL: '5s' } }, 'heartbeat.enabled=true'],
    ),
    [{ Kind: 'connect-proxy' }, 'Connect is not supported'],
    [{ Connect: { Native: true } }, 'Connect is not supported'],
    [{ Connect: { SidecarService: {} } }, 'Connect is not supported'],
    [{ Namespace: 'team' }, 'unknown field'],
    [{ ID: 'x'.repeat(513) }, 'more than 512 bytes'],
    [{ Tags: ['x'.repeat(20_000)] }, 'more than 16384 bytes'],
    [{ Tags: [1] }, 'must be a string'],
    [{ Port: '80' }, 'whole number'],
    [{ Checks: Array(33).fill(PASSING) }, 'at most 32 checks'],
    [{ Check: { ...PASSING, CheckID: 'serfHealth' } }, 'is reserved'],
  ];
  for (const [more, words] of bodies) {
    const expected = { status: 400, text: expect.stringContaining(words) };
    expect(await ask(REGISTER, web(more)), JSON.stringify(more)).toMatchObject(expected);
  }
  for (const { path } of SERVICE_ROUTES.filter(({ methods }) => 'GET' in methods)) {
    const line = `GET ${path.slice(4).replace(/\/$/, '/web')}`;
    for (const query of ['filter=ID==a', 'filter=&filter=x', 'node-meta=a:b', 'peer=p']) {
      expect((await ask(`${line}?${query}`)).status, line).toBe(400);
    }
  }
  expect(replica.state.size(CATALOG)).toBe(0);
});

it('has at most 32 checks for a service, however they arrive', async () => {
  const { ask } = await withService({ Check: null, Checks: Array(32).fill(PASSING) });
  const one = (Name: string) =>
    ask('PUT agent/check/register', { Name, ServiceID: 'w1', TTL: '5s' });
  expect([(await one('more')).status, (await one('service:w1:7')).status]).toEqual([400, 200]);
  expect((await ask('PUT agent/service/maintenance/w1?enable=true')).status).toBe(200);
});

it('refuses stored bytes and commands that it does not understand', () => {
  const names = { id: 'c', name: 'c', node: '', host: '' };
  const texts = { ...names, serviceId: '', notes: '', output: '' };
  const check: Check = { kind: 'check', ...texts, status: 'passing', ttlMs: 1, deregisterMs: 0 };
  const service: Service = { kind: 'service', ...names, address: '', tags: '[]', details: '{}' };
  const bytesOf = (...items: Item[]): number[] =>
    items.flatMap((item) => {
      const writer = new BinaryWriter(64);
      CATALOG.codec.encode(writer, item);
      return [...writer.take()];
    });
  type Decoder = { decode(reader: BinaryReader): unknown };
  const cases: [Decoder, known: number[], ...unknown: number[][]][] = [
    [CATALOG.codec, bytesOf(check), [...bytesOf(check), 0]],
    [CATALOG.codec, bytesOf(service), [...bytesOf(service), 0]],
    [CATALOG_REVISIONS.codec, [7], [7, 0]],
    [SESSION_CHECKS.codec, [], [0]],
    [report, [0, 0, 0], [3, 0, 0], [0, 0, 0, 0]],
    [deregister, [1, 0], [2, 0], [1, 0, 0]],
    [register, [1, ...bytesOf(service)], [2, ...bytesOf(service)], [0]],
    [register, [0, ...bytesOf(check)], [0, ...bytesOf(check, check)]],
    [register, [0, ...bytesOf(service, check)], [0, ...bytesOf(service, service)]],
    [insistentTxn, Array(11).fill(0), Array(12).fill(0)],
  ];
  for (const [decoder, known, ...unknown] of cases) {
    const decode = (bytes: number[]) => decoder.decode(new BinaryReader(Uint8Array.from(bytes)));
    decode(known);
    for (const bytes of unknown) expect.soft(() => decode(bytes)).toThrow(UnknownFormatError);
  }
});

it('takes reports and removals in a full store, but no new service', async () => {
  const { ask, replica, pass, statusOf } = await withService();
  await ask('PUT kv/large', 'x'.repeat(100_000));
  await apply(replica, encodeSetOption(QUOTA_OPTION.name, 1000));
  pass(10_000);
  expect((await ask(REGISTER, { Name: 'new' })).text).toContain('The store is full');
  const update = { Status: 'passing', Output: 'é'.repeat(9000) };
  expect((await ask('PUT agent/check/update/service:w1', update)).status).toBe(200);
  expect(await statusOf()).toBe('passing');
  await ask('PUT agent/service/deregister/w1');
  expect(await statusOf()).toBeUndefined();
});

it('shows services and checks to the admin port, which can remove them', async () => {
  const { replica, text } = await withService();
  const { state } = replica;
  const store = consulAdapter.keys!.find(({ name }) => name === 'consul/services')!;
  const check = store.read(state, 'web w1 service:w1')!;
  expect(check.facts).toMatchObject({ check: 'service:w1', status: 'passing' });
  expect(consulAdapter.nameLease!(state.lease(check.lease)!)).toEqual({
    id: 'service:w1',
    kind: 'check',
  });
  const removal = { key: 'web w1', value: undefined, ifRevision: undefined, keepsLease: false };
  await apply(replica, store.encode(state, removal) as Uint8Array);
  expect(await text('GET agent/checks')).toBe('{}');
});

describe('a tenant', () => {
  const own = (name: string) => web({ Name: `${name}/api`, ID: `${name}/1` });
  async function twoTenants(options: TenantOptions = {}) {
    const port = await openPort({}, FEATURE_LEVEL);
    const as = async (name: string, given?: TenantOptions) => {
      const { secret } = await addTenant(port.replica, name, given);
      return (line: string, body?: unknown) => port.ask(line, body, { 'X-Consul-Token': secret });
    };
    const [pay, shop] = [await as('pay'), await as('shop', options)];
    expect((await pay(REGISTER, own('pay'))).status).toBe(200);
    expect((await pay('PUT agent/check/register', { Name: 'pay/disk', ...PASSING })).status).toBe(
      200,
    );
    return { ...port, pay, shop };
  }

  it("gets the same answers whether or not another's names exist, and changes none", async () => {
    const { pay, shop, replica, pass } = await twoTenants();
    await shop(REGISTER, { ...own('shop'), Check: { ...PASSING, TTL: '1h' } });
    const requests: [string, object?][] = [
      [REGISTER, own('pay')],
      [REGISTER, { ...own('shop'), ID: 'pay/1' }],
      [REGISTER, { ...own('shop'), Name: 'PAY/api' }],
      [REGISTER, { ...own('shop'), Check: { ...PASSING, CheckID: 'service:pay/1' } }],
      ['PUT agent/check/register', { Name: 'shop/c', ServiceID: 'pay/1', ...PASSING }],
      ['PUT agent/check/register', { Name: 'pay/disk', ...PASSING }],
      ['PUT session/create', { Checks: ['pay/disk'] }],
      ['PUT session/create', { Checks: ['service:pay/1'] }],
      ['PUT session/create', { Checks: ['_service_maintenance:pay/1'] }],
      ['GET health/state/any'],
      ['GET health/state/critical'],
    ];
    for (const { path, methods } of SERVICE_ROUTES.filter(
      (one) => !one.path.endsWith('/register'),
    )) {
      for (const rest of path.endsWith('/')
        ? ['pay/api', 'pay/1', 'service:pay/1', 'pay/disk']
        : ['']) {
        const body = 'PUT' in methods ? { Status: 'critical' } : undefined;
        requests.push([`${Object.keys(methods)[0]} ${path.slice(4)}${rest}?enable=true`, body!]);
      }
    }
    async function answers(): Promise<string[]> {
      const { revision } = replica.state;
      const all = [];
      for (const [line, body] of requests) all.push(await shop(line, body));
      expect(replica.state.revision).toBe(revision);
      return all.map(({ status, text }, at) => `${requests[at]![0]} ${status} ${text}`);
    }
    const whilePassing = await answers();
    expect(whilePassing).toContain('GET catalog/services?enable=true 200 {"shop/api":[]}');
    await pay('PUT agent/check/fail/pay/disk');
    expect(await answers()).toEqual(whilePassing);
    await pay('PUT agent/service/maintenance/pay/1?enable=true');
    pass(10_000);
    expect(await answers()).toEqual(whilePassing);
    await pay('PUT agent/check/deregister/pay/disk');
    await pay('PUT agent/service/deregister/pay/1');
    expect(await answers()).toEqual(whilePassing);
  });

  it('reads the services under a read-only prefix', async () => {
    const prefixes = [{ space: 'consul', prefix: 'pay/api', isReadOnly: true }];
    const { shop } = await twoTenants({ prefixes });
    expect(JSON.parse((await shop('GET health/service/pay/api')).text)).toHaveLength(1);
    expect((await shop('PUT agent/check/fail/service:pay/1')).status).toBe(403);
  });

  it('ends its own session by a report', async () => {
    const { pay } = await twoTenants();
    const { ID } = JSON.parse((await pay('PUT session/create', { Checks: ['pay/disk'] })).text);
    expect((await pay(`PUT kv/pay/lock?acquire=${ID}`)).text).toBe('true');
    expect((await pay('PUT agent/check/fail/pay/disk')).status).toBe(200);
    expect((await pay('GET session/list')).text).toBe('[]');
  });

  it('gives a session at most 4 checks, since its quota does not count them', async () => {
    const { pay } = await twoTenants();
    const Checks = ['pay/a', 'pay/b', 'pay/c', 'pay/d', 'pay/e'];
    for (const Name of Checks) await pay('PUT agent/check/register', { Name, ...PASSING });
    expect((await pay('PUT session/create', { Checks })).text).toContain('at most 4 checks');
    expect((await pay('PUT session/create', { Checks: Checks.slice(1) })).status).toBe(200);
  });

  it('takes over its service from a client without a token', async () => {
    const { ask, shop, pass } = await twoTenants();
    await ask(REGISTER, own('shop'));
    for (let round = 0; round < 2; round++) {
      expect((await shop('PUT agent/check/pass/service:shop/1')).status).toBe(200);
      pass(9000);
    }
    expect(JSON.parse((await shop('GET health/service/shop/api?passing')).text)).toHaveLength(1);
  });

  it('pays for its services, and still reports at its quota', async () => {
    const { shop, replica } = await twoTenants({ quotaBytes: 100_000 });
    const register = (n: number) => shop(REGISTER, { ...own('shop'), ID: `shop/${n}` });
    let count = 0;
    while (count < 100 && (await register(count)).status === 200) count++;
    expect((await register(count)).text).toContain("The tenant's quota");
    expect(
      (await shop(`PUT agent/check/warn/service:shop/0?note=${'x'.repeat(5000)}`)).status,
    ).toBe(200);
    while (count > 0) await shop(`PUT agent/service/deregister/shop/${--count}`);
    expect(usageOf(replica.state, tenantsOf(replica.state).named('shop')!)).toMatchObject({
      bytes: 0,
      leases: 0,
    });
  });
});
