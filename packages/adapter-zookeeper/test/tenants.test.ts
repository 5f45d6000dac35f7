import { LeaseKind } from '@lockstep/model';
import {
  type AddedTenant,
  addSecret,
  addTenant,
  changeTenant,
  revokeSecrets,
  setAuth,
} from '@lockstep/tenants/testing';
import { describe, expect, test } from 'vitest';
import { ADMIN_COMMANDS, answerCommand } from '../src/admin/admin-commands.ts';
import { FOUR_LETTER_WORDS, type ZookeeperServerOptions } from '../src/index.ts';
import { digestIdentity } from '../src/local/authentication.ts';
import { TENANT_RULES } from '../src/requests/tenant-rules.ts';
import { ErrorCode } from '../src/wire/errors.ts';
import { OpCode, Xid } from '../src/wire/opcodes.ts';
import { type Body, body, connectFrame, OPEN, readMulti, readStat } from './frames.ts';
import { type Client, ServerWorld, summary } from './server-world.ts';

const { Ok, NoAuth, AuthFailed, QuotaExceeded } = ErrorCode;
const LONG = { sessionTimeoutMinMs: 600_000, sessionTimeoutMaxMs: 600_000 };

/** `pay` has the node /pay/salary/n. `web` has /web/own/n, and may read /shared. */
async function twoTenants(options: Partial<ZookeeperServerOptions> = {}, limits = {}) {
  const world = new ServerWorld({ ...LONG, reconfigEnabled: true, ...options });
  const prefixes = [
    { space: 'zookeeper', prefix: '/shared/', isReadOnly: true },
    { space: 'zookeeper', prefix: '/teams/web/', isReadOnly: false },
  ];
  const pay = await addTenant(world.replica, 'pay', { certificates: ['payroll'] });
  const web = await addTenant(world.replica, 'web', { prefixes, ...limits });
  const auth = (client: Client, credentials: string): number =>
    client.ask(OpCode.Auth, body.auth('digest', credentials)).error;
  const as = ({ name, secret }: AddedTenant): Client => {
    const client = world.connect();
    expect(auth(client, `${name}:${secret}`)).toBe(Ok);
    return client;
  };
  const [a, b] = [as(pay), as(web)];
  for (const path of ['/pay/salary', '/pay/salary/n']) a.create(path, 'classified');
  for (const path of ['/web/own', '/web/own/n']) b.create(path);
  return { world, pay, web, a, b, as, auth };
}

const read = (client: Client, path: string): number =>
  client.ask(OpCode.GetData, body.read(path)).error;

type Case = readonly [type: number, write: (parent: string) => Body];
const inMulti = ([type, write]: Case): Case => [
  OpCode.Multi,
  (at) => body.multi([type, write(at)]),
];
const inMultiRead = ([type, write]: Case): Case => [
  OpCode.MultiRead,
  (at) => body.multi([type, write(at)]),
];
const restore = (type: number, lists: number): Case[] =>
  Array.from({ length: lists }, (_, list) => [
    type,
    (at) =>
      body.setWatches(0, ...Array.from({ length: lists }, (_, i) => (i === list ? [at] : []))),
  ]);
const changes = (tag: string): Case[] => [
  [OpCode.Create, (at) => body.create(`${at}/a${tag}`)],
  [OpCode.Create2, (at) => body.create(`${at}/b-`, '', 3)],
  [OpCode.CreateContainer, (at) => body.create(`${at}/c${tag}`, '', 4)],
  [OpCode.CreateTtl, (at) => body.createTtl(`${at}/d${tag}`, 1000)],
  [OpCode.SetData, (at) => body.setData(at, 'x')],
  [OpCode.Delete, (at) => body.version(`${at}/a${tag}`)],
];
const WRITES: Case[] = [
  ...changes(''),
  ...changes('m').map(inMulti),
  [OpCode.SetAcl, (at) => body.setAcl(at, OPEN)],
];
const READS: Case[] = [
  ...[OpCode.Exists, OpCode.GetData, OpCode.GetChildren, OpCode.GetChildren2].map(
    (type): Case => [type, (at) => body.read(at, true)],
  ),
  ...[OpCode.GetAcl, OpCode.GetAllChildrenNumber, OpCode.Sync].map(
    (type): Case => [type, body.path],
  ),
  inMulti([OpCode.Check, body.version]),
  inMultiRead([OpCode.GetData, body.read]),
  inMultiRead([OpCode.GetChildren, body.read]),
  [OpCode.AddWatch, (at) => body.version(at, 0)],
  [OpCode.AddWatch, (at) => body.version(at, 1)],
  ...restore(OpCode.SetWatches, 3),
  ...restore(OpCode.SetWatches2, 5),
  [OpCode.CheckWatches, (at) => body.version(at, 3)],
  [OpCode.RemoveWatches, (at) => body.version(at, 3)],
];

/** The distinct outcomes of the requests: each reply's error, or that of its first entry. */
function outcomes(client: Client, cases: readonly Case[], path: string): (number | string)[] {
  const seen = cases.flatMap(([type, write]) => {
    client.send(type, write(path));
    return client.take().map((message) => {
      if (message.kind === 'event') return 'event';
      const isMulti = type === OpCode.Multi || type === OpCode.MultiRead;
      if (isMulti && message.error === Ok) return readMulti(message.body)[0].error;
      return message.error !== Ok && message.body.remaining > 0 ? 'a body' : message.error;
    });
  });
  return [...new Set(seen)].sort();
}

test('every request type has a rule, and each that names paths is tried below', () => {
  const types = Object.values(OpCode).filter((type) => type !== OpCode.Error);
  expect(new Set(TENANT_RULES.keys())).toEqual(new Set(types));
  const withPaths = types.filter((type) => TENANT_RULES.get(type) === 'paths');
  expect(new Set([...WRITES, ...READS].map(([type]) => type))).toEqual(new Set(withPaths));
});

describe('isolation', () => {
  test.each(['/pay/salary', '/pay', '/pay/none', '/webs', '/zookeeper/quota', 'web'])(
    'every request on %s is refused, and changes nothing',
    async (path) => {
      const { world, a, b } = await twoTenants();
      const { revision } = world.machine;
      const cases = [...WRITES, ...READS];
      // A path without a slash is malformed, which the decoder reports first.
      const errors = outcomes(b, cases, path).filter((one) => one !== ErrorCode.BadArguments);
      expect(errors).toEqual([NoAuth]);
      expect(world.machine.revision).toBe(revision);
      expect(outcomes(a, WRITES, '/pay/salary')).toEqual([Ok]);
      expect(b.take()).toEqual([]);
    },
  );

  test('the same requests work on its own nodes, and reads on a read-only prefix', async () => {
    const { world, b } = await twoTenants();
    world.connect().create('/shared');
    expect(outcomes(b, WRITES, '/web/own')).toEqual([Ok]);
    expect(outcomes(b, READS, '/web/own')).toEqual([Ok, 'event']);
    expect(outcomes(b, WRITES, '/teams/web')).toEqual([Ok]);
    expect(outcomes(b, WRITES, '/shared')).toEqual([NoAuth]);
    expect(outcomes(b, READS, '/shared')).toEqual([Ok, 'event']);
  });

  test('skipACL does not open the other tenant, and its lock stays', async () => {
    const { a, b } = await twoTenants({ authentication: { everybodyIsSuper: true } });
    const lock = a.create('/pay/salary/x__lock__', '', 3);
    expect(b.ask(OpCode.Delete, body.version(lock)).error).toBe(NoAuth);
    expect(b.ask(OpCode.GetEphemerals, body.path('/')).body.strings()).toEqual([]);
    expect(a.ask(OpCode.GetEphemerals, body.path('/')).body.strings()).toEqual([lock]);
  });

  test('a multi with one foreign operation changes nothing', async () => {
    const { b } = await twoTenants();
    const creates = ['/web/new', '/pay/new'].map(
      (path) => [OpCode.Create, body.create(path)] as const,
    );
    const reply = b.ask(OpCode.Multi, body.multi(...creates));
    expect(readMulti(reply.body).map(({ error }) => error)).toEqual([Ok, NoAuth]);
    expect(read(b, '/web/new')).toBe(ErrorCode.NoNode);
  });

  test('an ancestor shows only that it exists, and the list of servers can be read', async () => {
    const { world, b } = await twoTenants();
    for (const path of ['/', '/teams']) {
      const stat = readStat(b.ask(OpCode.Exists, body.read(path)).body);
      expect(stat).toMatchObject({ numChildren: 0, cversion: 0, pzxid: 0 });
      const others = READS.filter(([type]) => type !== OpCode.Sync);
      expect(outcomes(b, others, path)).toEqual([NoAuth]);
    }
    expect(b.ask(OpCode.Create, body.create('/web', '', 2)).error).toBe(NoAuth);
    expect(b.ask(OpCode.GetData, body.read('/zookeeper/config', true)).error).toBe(Ok);
    expect(b.ask(OpCode.Reconfig, body.reconfig({ leaving: '1' })).error).toBe(NoAuth);
    expect(b.ask(999).error).toBe(NoAuth);
    expect(world.server.gate.refusals()).toContainEqual(
      expect.objectContaining({ name: '/teams' }),
    );
  });

  test('a watch from before the login reports only its own nodes', async () => {
    const { world, web, a, b, auth } = await twoTenants();
    const client = world.connect();
    client.ask(OpCode.AddWatch, body.version('/', 1));
    auth(client, `web:${web.secret}`);
    a.create('/pay/new');
    b.create('/web/new');
    expect(summary(client.take())).toEqual(['created /web/new']);
  });

  test('its own watches are restored beside a foreign one', async () => {
    const { b, as, web } = await twoTenants();
    const watches = body.setWatches(0, [], ['/pay/salary', '/web/new'], []);
    expect(b.ask(OpCode.SetWatches, watches).error).toBe(NoAuth);
    as(web).create('/web/new');
    expect(summary(b.take())).toEqual(['created /web/new']);
  });
});

describe('login', () => {
  test('a wrong secret fails after a delay, and no request behind it runs', async () => {
    const failures: string[] = [];
    const { world, web, a } = await twoTenants();
    world.server.gate.onWrongSecret = (...words) => failures.push(words.join(' '));
    for (const credentials of ['pay:guess', `pay:${web.secret}`, `x:lst_${'0'.repeat(40)}`]) {
      const client = world.connect();
      client.segment(() => {
        client.send(OpCode.Auth, body.auth('digest', credentials), Xid.Auth);
        client.send(OpCode.Delete, body.version('/pay/salary/n'));
      });
      expect(client.take()).toEqual([]);
      world.time.advance(4000);
      expect(summary(client.take())).toEqual([`-4 error ${AuthFailed}`]);
      expect(client.closed).toBe('end');
    }
    expect(read(a, '/pay/salary/n')).toBe(Ok);
    expect(failures).toEqual(Array(3).fill('zookeeper 127.0.0.1'));
  });

  test('a connection and a session belong to one tenant', async () => {
    const { world, web, a, as, auth, pay } = await twoTenants();
    expect(auth(as(pay), `web:${web.secret}`)).toBe(AuthFailed);
    const { sessionId, password } = a.answer;
    expect(auth(world.connect({ sessionId, password }), `web:${web.secret}`)).toBe(AuthFailed);
  });

  test('a certificate names a tenant, and a secret takes precedence', async () => {
    const { world, web, auth } = await twoTenants();
    await setAuth(world.replica, true);
    const [client, other] = ['payroll', 'pay'].map((commonName) => world.dial({ commonName }));
    for (const one of [client, other]) one.handshake();
    expect([read(client, '/pay'), read(client, '/web'), read(other, '/pay')]).toEqual([
      Ok,
      NoAuth,
      NoAuth,
    ]);
    expect(auth(client, web.secret)).toBe(Ok);
    expect([read(client, '/pay'), read(client, '/web')]).toEqual([NoAuth, Ok]);
  });

  test('an `auth` ACL outlives a rotation, and the revoked secret ends its connection', async () => {
    const { world, pay, a, as, auth } = await twoTenants();
    const creator = [{ perms: 31, scheme: 'auth', id: '' }];
    expect(a.ask(OpCode.Create, body.create('/pay/mine', '', 0, creator)).error).toBe(Ok);
    const newer = as(await addSecret(world.replica, 'pay'));
    await changeTenant(world.replica, {
      name: 'pay',
      removeCredentials: [pay.principal - 2 ** 30],
    });
    world.settle();
    expect([a.closed, newer.closed]).toEqual(['destroy', undefined]);
    expect([read(newer, '/pay/mine'), read(world.connect(), '/pay/mine')]).toEqual([Ok, NoAuth]);
    const named = body.setAcl('/pay/mine', [{ perms: 31, scheme: 'sasl', id: 'pay' }]);
    expect(newer.ask(OpCode.SetAcl, named).error).toBe(Ok);
    await revokeSecrets(world.replica, 'pay');
    expect(newer.closed).toBe('destroy');
    expect(auth(world.connect(), 'ada:any')).toBe(Ok);
  });

  test('a client that reconnects with a revoked secret does not keep its lock', async () => {
    const { world, pay, a } = await twoTenants();
    const lock = a.create('/pay/salary/x__lock__', '', 3);
    const { sessionId, password } = a.answer;
    await revokeSecrets(world.replica, 'pay');
    const again = world.connect({ sessionId, password });
    again.send(OpCode.Auth, body.auth('digest', `pay:${pay.secret}`), Xid.Auth);
    world.time.advance(400_000);
    expect(world.connect({ sessionId, password }).answer.timeoutMs).toBe(0);
    expect(read(world.connect(), lock)).toBe(Ok);
    world.time.advance(400_000);
    expect(read(world.connect(), lock)).toBe(ErrorCode.NoNode);
  });

  test("a tenant passes zoo.cfg's rule that clients must log in", async () => {
    const authentication = { requiredSchemes: ['x509'], refusesDigest: true };
    const { a } = await twoTenants({ authentication });
    expect(read(a, '/pay')).toBe(Ok);
  });
});

describe('after auth enable', () => {
  const superDigest = digestIdentity(Buffer.from('super:root'));

  test('only tenants, administrators and verified users are served', async () => {
    const { world, a, auth } = await twoTenants({ authentication: { superDigest } });
    const connect = (): Client[] => {
      const clients = [
        world.dial(),
        world.dial(),
        world.dial(),
        world.dial({ isAdministrator: true }),
      ];
      for (const one of clients) one.handshake();
      auth(clients[1], 'ada:any');
      auth(clients[2], 'super:root');
      return clients;
    };
    const before = connect();
    expect(before.map((one) => read(one, '/pay'))).toEqual([Ok, Ok, Ok, Ok]);
    await setAuth(world.replica, true);
    world.settle();
    expect([...before, a].map(({ closed }) => closed !== undefined)).toEqual([
      true,
      true,
      false,
      false,
      false,
    ]);
    const after = connect();
    expect(after.map((one) => read(one, '/pay'))).toEqual([NoAuth, NoAuth, Ok, Ok]);
    const cases = [...READS, ...WRITES].filter(
      ([type]) => type !== OpCode.SetWatches && type !== OpCode.SetWatches2,
    );
    expect(outcomes(after[0], cases, '/pay/salary')).toEqual([NoAuth]);
    expect([OpCode.Ping, OpCode.CloseSession].map((type) => after[0].ask(type).error)).toEqual([
      Ok,
      Ok,
    ]);
  });

  test('a client that resumes its session and only pings does not keep its lock', async () => {
    const { world, pay, a, as, auth } = await twoTenants();
    const anonymous = world.connect();
    const locks = [anonymous, a].map((one) => one.create('/pay/x__lock__', '', 3));
    await setAuth(world.replica, true);
    world.settle();
    const resume = ({ answer: { sessionId, password } }: Client): Client =>
      world.connect({ sessionId, password });
    const [unknown, known, empty] = [resume(anonymous), resume(a), world.connect()];
    const pingFor = (steps: number): void => {
      for (let left = steps; left > 0; left--) {
        world.time.advance(200_000);
        for (const one of [unknown, known, empty]) if (!one.closed) one.send(OpCode.Ping);
        world.settle();
        for (const one of [unknown, known, empty]) one.take();
      }
    };
    pingFor(2);
    expect(auth(known, `pay:${pay.secret}`)).toBe(Ok);
    pingFor(1);
    expect([unknown, known, empty].map(({ closed }) => Boolean(closed))).toEqual([
      true,
      false,
      true,
    ]);
    // The client learns that its session is lost before another can get the lock.
    expect(resume(anonymous).answer.timeoutMs).toBe(0);
    expect(read(as(pay), locks[0])).toBe(Ok);
    pingFor(4);
    expect(locks.map((lock) => read(as(pay), lock))).toEqual([ErrorCode.NoNode, Ok]);
  });

  test('a new session ends unless its first connection logs in in time', async () => {
    const { world, pay, as, auth } = await twoTenants();
    await setAuth(world.replica, true);
    const resume = ({ answer: { sessionId, password } }: Client): Client =>
      world.connect({ sessionId, password });
    const [dropped, moved, claiming] = [world.connect(), world.connect(), world.connect()];
    const known = as(pay);
    for (const one of [dropped, known]) one.session.close();
    resume(moved);
    world.settle();
    const timeouts = [dropped, moved, known].map((one) => resume(one).answer.timeoutMs);
    expect(timeouts).toEqual([0, 0, 600_000]);
    for (let left = 2; left > 0; left--) {
      world.time.advance(200_000);
      expect(auth(claiming, 'ada:any')).toBe(Ok);
    }
    world.time.advance(200_000);
    claiming.send(OpCode.Auth, body.auth('digest', 'ada:any'), Xid.Auth);
    world.settle();
    expect(claiming.closed).toBeDefined();
  });

  test.each([
    [599_999, false],
    [600_000, true],
  ])('a ping without a login after %i ms loses the session: %s', async (ms, isLost) => {
    const { world } = await twoTenants();
    await setAuth(world.replica, true);
    const client = world.connect();
    world.time.advance(ms);
    client.send(OpCode.Ping);
    world.settle();
    expect(client.closed !== undefined).toBe(isLost);
  });

  test('only 1,000 new sessions wait for a login, and the oldest makes room', async () => {
    const { world, pay, as } = await twoTenants({ connectionsPerAddressMax: 0 });
    await setAuth(world.replica, true);
    const waiting = Array.from({ length: 1000 }, () => world.connect());
    const refused = world.dial();
    refused.bytes(connectFrame({}));
    world.settle();
    expect(refused.closed).toBeDefined();
    world.time.advance(2000);
    for (const tenant of [as(pay), as(pay)]) expect(read(tenant, '/pay')).toBe(Ok);
    expect(waiting.filter(({ closed }) => closed)).toEqual([waiting[0]]);
  });

  test('watches that arrive before the login wait for it', async () => {
    const { world, pay } = await twoTenants();
    await setAuth(world.replica, true);
    const begin = (then: (client: Client) => void): string[] => {
      const client = world.dial();
      client.bytes(connectFrame({}));
      client.send(OpCode.SetWatches, body.setWatches(0, ['/pay/salary'], [], []), Xid.SetWatches);
      world.settle();
      client.readAnswer();
      then(client);
      client.send(OpCode.Exists, body.read('/pay'));
      return summary(client.take());
    };
    const logIn = (client: Client) =>
      client.send(OpCode.Auth, body.auth('digest', `pay:${pay.secret}`), Xid.Auth);
    expect(begin(logIn)).toEqual(['-4 ok', 'changed /pay/salary', '-8 ok', '1 ok']);
    expect(begin(() => {})).toEqual([`-8 error ${NoAuth}`, `1 error ${NoAuth}`]);
  });

  test('no monitoring command names a node, a session or a client', async () => {
    const { world, a } = await twoTenants({ words: new Set(FOUR_LETTER_WORDS) });
    a.create('/pay/salary/e', '', 1);
    a.ask(OpCode.Exists, body.read('/pay/salary', true));
    const word = (name: string, wire = {}): string => {
      let text = '';
      const write = (chunks: readonly Uint8Array[]): void => {
        text += Buffer.concat(chunks);
      };
      world.dial({ ...wire, write }).bytes(Buffer.from(name.padEnd(12, '\0')));
      world.settle();
      return text;
    };
    const command = (name: string) => answerCommand(name, world.server, new URLSearchParams());
    const { sessionId } = a.answer;
    const names = new RegExp(`salary|127.0.0.1:40000|${sessionId}|${sessionId.toString(16)}`);
    const words = (wire = {}) => FOUR_LETTER_WORDS.filter((one) => names.test(word(one, wire)));
    const commands = () => [...ADMIN_COMMANDS.keys()].filter((one) => names.test(command(one)));
    expect(words()).toEqual(expect.arrayContaining(['stat', 'cons', 'wchc', 'wchp', 'dump']));
    expect(commands()).toEqual(expect.arrayContaining(['connections', 'dump', 'stats', 'watches']));
    expect(word('dump', { commonName: 'payroll' })).not.toMatch(names);
    await setAuth(world.replica, true);
    expect([...words(), ...commands()]).toEqual([]);
    expect(word('dump', { isAdministrator: true })).toMatch(names);
    expect([word('ruok'), word('isro')]).toEqual(['imok', 'rw']);
    for (const name of ['srvr', 'stat', 'mntr']) expect(word(name)).toContain('standalone');
  });
});

describe('limits', () => {
  test('a full tenant can renew, reconnect, release and delete, and the other goes on', async () => {
    const { world, web, a, b, auth } = await twoTenants({}, { quotaBytes: 1 << 20 });
    const lock = b.create('/web/own/x__lock__', '', 3);
    let error = Ok;
    for (const bytes of [100_000, 100]) {
      do error = b.ask(OpCode.Create, body.create('/web/f-', 'x'.repeat(bytes), 2)).error;
      while (error === Ok);
      expect(error).toBe(QuotaExceeded);
    }
    a.create('/pay/salary/x__lock__', 'x'.repeat(100_000), 3);
    for (let left = 5; left > 0; left--) {
      b.ask(OpCode.Ping);
      world.time.advance(200_000);
    }
    const again = world.connect({ sessionId: b.answer.sessionId, password: b.answer.password });
    const fresh = world.connect();
    for (const one of [again, fresh]) auth(one, `web:${web.secret}`);
    expect(again.ask(OpCode.Delete, body.version(lock)).error).toBe(Ok);
    expect(fresh.ask(OpCode.Delete, body.version('/web/f-0000000001')).error).toBe(Ok);
    fresh.create('/web/new');
  });

  test('its watches and connections are limited', async () => {
    const { world, web, b, as, auth } = await twoTenants({}, { watchesMax: 2, connectionsMax: 2 });
    const watch = (path: string) => b.ask(OpCode.Exists, body.read(path, true)).error;
    expect(['/web', '/web/own', '/web/own/n'].map(watch)).toEqual([Ok, Ok, QuotaExceeded]);
    expect(b.ask(OpCode.AddWatch, body.version('/web', 1)).error).toBe(QuotaExceeded);
    const second = as(web);
    expect(auth(world.connect(), `web:${web.secret}`)).toBe(AuthFailed);
    const watches = body.setWatches(0, [], ['/web/none'], []);
    expect(second.ask(OpCode.SetWatches, watches).error).toBe(QuotaExceeded);
    expect(second.closed).toBe('end');
  });
});

test("a tenant's readers keep their sessions when all lose their connections at once", async () => {
  const { world, web, as } = await twoTenants({}, { leasesMax: 5 });
  const readers = Array.from({ length: 40 }, () => as(web));
  const sessions = (): number => world.replica.state.leaseCount(LeaseKind.ZooKeeper);
  const before = sessions();
  for (const reader of readers) reader.session.close();
  world.settle();
  expect([before, sessions()]).toEqual([42, 42]);
});
