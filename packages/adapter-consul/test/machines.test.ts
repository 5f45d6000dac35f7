// Each client address acts as a machine with a Consul agent of its own.
import { once } from 'node:events';
import { request } from 'node:http';
import { text } from 'node:stream/consumers';
import { FEATURE_LEVEL } from '@lockstep/state-machine';
import { describe, expect, it } from 'vitest';
import { OrphanedSessions } from '../src/index.ts';
import { openPort } from './open-port.ts';

async function machines() {
  const port = await openPort({}, FEATURE_LEVEL);
  const at = (localAddress: string) => async (line: string, body?: object) => {
    const [method, path] = line.split(' ');
    const place = { host: '127.0.0.1', port: port.server.port, localAddress, agent: false };
    const sent = request({ ...place, method, path: `/v1/${path}` }).end(JSON.stringify(body));
    const [response] = await once(sent, 'response');
    const reply = await text(response);
    return response.statusCode === 200 && reply !== '' ? JSON.parse(reply) : response.statusCode;
  };
  const listed = async (query = '') =>
    (await port.json(`GET health/service/shop${query}`)).map(({ Service }) => Service.Address);
  return { ...port, listed, a: at('127.0.0.2'), b: at('127.0.0.3'), c: at('127.0.0.4') };
}

// Other systems have only one loopback address.
describe.runIf(process.platform === 'linux')('two machines', () => {
  const FINDS = {
    'in the list': async (ask, node) =>
      (await ask('GET session/list')).find(({ Node }) => Node === node),
    'by its node': async (ask, node) => (await ask(`GET session/node/${node}`))[0],
  };
  it.each(Object.entries(FINDS))(
    'elect one leader, if each finds its session %s',
    async (_, find) => {
      const { a, b, replica } = await machines();
      async function leads(ask, namesNode = false) {
        const node = (await ask('GET agent/self')).Config.NodeName;
        const body = { Name: 'job', ...(namesNode && { Node: node }) };
        const { ID } = (await find(ask, node)) ?? (await ask('PUT session/create', body));
        return ask(`PUT kv/leader?acquire=${ID}`);
      }
      const rounds = [await leads(a), await leads(b, true), await leads(a), await leads(b)];
      expect(rounds).toEqual([true, false, true, false]);
      expect(await a('GET session/list')).toHaveLength(2);
      expect(new OrphanedSessions().holders(replica.state)).toEqual([]);
    },
  );

  it("have their own address, and a node name that also has the member's", async () => {
    const { a, json } = await machines();
    const self = { Name: 'n1@127.0.0.2', Addr: '127.0.0.2' };
    expect((await a('GET agent/self')).Member).toMatchObject(self);
    expect((await json('GET agent/self')).Member.Name).toBe('n1');
    for (const Node of ['n2@127.0.0.2', 'n1@', `n1@${'1'.repeat(99)}`])
      expect(await a('PUT session/create', { Node })).toBe(500);
    expect(await a('PUT session/create', { Node: 'n1' })).toHaveProperty('ID');
  });

  const REGISTER = 'PUT agent/service/register';
  const PASS = 'PUT agent/check/pass/service:shop-80';
  const shop = (Address: string, Check: object = {}) => ({
    Name: 'shop',
    ID: 'shop-80',
    Address,
    Check: { TTL: '10s', Status: 'passing', ...Check },
  });

  it('each have their own instance of one service id, and keep only that one alive', async () => {
    const { a, b, c, listed, pass, json } = await machines();
    await a(REGISTER, shop('a'));
    const checks = { ServiceChecks: [{ ID: 'service:shop-80' }] };
    await a('PUT session/create', checks);
    pass(4000);
    expect([await b(REGISTER, shop('b')), await c(REGISTER, shop('c'))]).toEqual([200, 200]);
    const { ID } = await b('PUT session/create', checks);
    expect(await listed('?passing')).toEqual(['a', 'b', 'c']);
    expect((await json('GET health/service/shop'))[1]).toMatchObject({
      Node: { Node: 'n1@127.0.0.3' },
      Service: { ID: 'shop-80' },
      Checks: [{}, { CheckID: 'service:shop-80', ServiceID: 'shop-80' }],
    });
    expect(await a('GET agent/services')).toMatchObject({ 'shop-80': { Address: 'a' } });
    expect(Object.keys(await a('GET agent/checks'))).toEqual(['service:shop-80']);
    expect(await b('GET agent/service/shop-80')).toMatchObject({ Address: 'b' });
    for (const [ms, passing] of [
      [5999, ['a', 'b', 'c']],
      [1, ['b', 'c']],
      [4000, ['b']],
    ] as const) {
      await b(PASS);
      pass(ms);
      expect(await listed('?passing')).toEqual(passing);
    }
    expect(await json('GET session/list')).toMatchObject([{ ID }]);
    await a(PASS);
    expect(await listed('?passing')).toEqual(['a', 'b']);
  });

  it("never reach the other's instance, even after their own is gone", async () => {
    const { a, b, listed } = await machines();
    await a(REGISTER, shop('a'));
    await a('PUT agent/service/maintenance/shop-80?enable=true');
    await b(REGISTER, shop('b'));
    await b('PUT agent/service/maintenance/shop-80?enable=false');
    expect(await listed('?passing')).toEqual(['b']);
    await a('PUT agent/service/maintenance/shop-80?enable=false');
    await b('PUT agent/service/maintenance/shop-80?enable=true');
    expect(await listed('?passing')).toEqual(['a']);
    for (const _ of [1, 2]) await b('PUT agent/service/deregister/shop-80');
    expect(await b(PASS)).toBe(404);
    expect(await listed('?passing')).toEqual(['a']);
  });

  it('do not take the place of an instance that has only paused', async () => {
    const { a, b, listed, pass } = await machines();
    await a(REGISTER, shop('a', { DeregisterCriticalServiceAfter: '1m' }));
    pass(10_000);
    await b(REGISTER, shop('b'));
    pass(10_000);
    await a(PASS);
    expect(await listed('?passing')).toEqual(['a']);
    for (const ms of [10_000, 60_000]) pass(ms);
    expect(await listed()).toEqual(['b']);
  });

  it('each have their own check of one id', async () => {
    const { a, b, listed, json } = await machines();
    for (const [ask, name] of [
      [a, 'a'],
      [b, 'b'],
    ] as const) {
      await ask(REGISTER, { ...shop(name, { CheckID: 'alive' }), ID: name });
      await ask('PUT agent/check/register', { Name: 'disk', TTL: '10s', Status: 'passing' });
    }
    await a('PUT agent/check/fail/alive');
    await b('PUT agent/check/fail/disk');
    expect(await listed('?passing')).toEqual(['b']);
    expect(await json('GET health/state/critical')).toMatchObject([
      { CheckID: 'disk', Node: 'n1@127.0.0.3' },
      { CheckID: 'alive', ServiceID: 'a' },
    ]);
  });

  it('reach an instance whose id no other machine uses, as proxies do', async () => {
    const { a, b, listed, pass } = await machines();
    await a(REGISTER, shop('a'));
    await b(REGISTER, shop('a'));
    pass(10_000);
    await b(PASS);
    expect(await listed('?passing')).toEqual(['a']);
    await b('PUT agent/service/deregister/shop-80');
    expect(await listed()).toEqual([]);
  });
});
