// @module-tag change

import { SINCE } from '@lockstep/model';
import {
  Allowance,
  allowancesOf,
  type BindOutcome,
  encodeAllow,
  encodeBind,
  encodeRaiseFeatureLevel,
} from '@lockstep/state-machine';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { rounds } from '../../../test/support/rounds.ts';
import { adminWriteCommand } from '../src/procedures/admin-write.ts';
import { zookeeperPlace } from '../src/state/locks/bridge.ts';
import { ZOOKEEPER_KEYSPACE } from '../src/state/tree.ts';
import { ErrorCode } from '../src/wire/errors.ts';
import { OpCode } from '../src/wire/opcodes.ts';
import { body } from './frames.ts';
import { LIBRARIES, type LibraryName } from './lock-libraries.ts';
import { ServerWorld } from './server-world.ts';

const [PERSISTENT, EPHEMERAL, SEQUENTIAL, BOTH, CONTAINER, TTL] = [0, 1, 2, 3, 4, 5];
const ID = 'f'.repeat(32);
const LENIENT = SINCE.strictBridges - 1;

/** A lock at `/job`. Contenders at its second parent, `/far`, stand for another protocol's. */
class Bridge {
  readonly world = new ServerWorld();
  readonly client = this.world.connect();

  constructor(level: number, suffix?: '' | '/*') {
    this.raise(level);
    for (const parent of ['/job', '/far']) this.client.create(parent);
    if (suffix !== undefined) this.bind(suffix);
  }

  submit(command: Uint8Array) {
    let outcome: { kind: string; result?: unknown } | undefined;
    this.world.replica.submit(command, { applied: (one) => (outcome = one), failed() {} });
    this.world.settle();
    return outcome!;
  }

  raise(level: number): void {
    this.submit(encodeRaiseFeatureLevel(level));
  }

  bind(suffix = ''): BindOutcome {
    const places = ['/job', '/far'].map((parent) => ({
      keyspace: ZOOKEEPER_KEYSPACE.id,
      location: parent + suffix.replace('*', ''),
    }));
    return this.submit(encodeBind({ name: `job${suffix}`, places })).result as BindOutcome;
  }

  /** The new path, or the error. */
  create(path: string, flags: number, data = ''): string | number {
    const reply =
      flags === TTL
        ? this.client.ask(OpCode.CreateTtl, body.createTtl(path, 60_000))
        : this.client.ask(
            flags === CONTAINER ? OpCode.CreateContainer : OpCode.Create,
            body.create(path, data, flags),
          );
    return reply.error || reply.body.string()!;
  }

  join(library: LibraryName, parent = '/job', id = ID): string {
    return this.create(`${parent}/${LIBRARIES[library].stem(id)}`, BOTH) as string;
  }

  delete(path: string): number {
    return this.client.ask(OpCode.Delete, body.version(path)).error;
  }

  children(parent = '/job'): string[] {
    const { body: reader } = this.client.ask(OpCode.GetChildren, body.read(parent));
    return Array.from({ length: reader.int() }, () => reader.string()!);
  }

  holds(library: LibraryName, path: string): boolean {
    const [, parent, own] = /^(.*)\/(.*)$/.exec(path)!;
    return LIBRARIES[library].waitsFor(own!, this.children(parent)) === undefined;
  }

  get cause(): string | undefined {
    return this.world.machine.refusedClaims().at(-1)?.cause;
  }

  unserved(location: string, isPattern = false, limit = 10): string[] {
    return zookeeperPlace.unserved!(this.world.machine, location, isPattern, limit)
      .map(({ lock, key }) => `${lock} ${key}`)
      .sort();
  }
}

const NAMES = Object.keys(LIBRARIES) as LibraryName[];
const isGo = (name: LibraryName): boolean => name.includes('go-zookeeper');
const isPlain = (name: LibraryName): boolean => name.startsWith('plain');

describe('the libraries under a bridged parent', () => {
  /** Without a bridge too, samuel/go-zookeeper fails on the nodes of these. */
  const parsedBySamuel = (name: LibraryName): boolean => !/kazoo|reader|writer/.test(name);
  const mixes = fc.oneof(
    fc.subarray(
      NAMES.filter((name) => name !== 'samuel/go-zookeeper'),
      { minLength: 1 },
    ),
    fc.subarray(NAMES.filter(parsedBySamuel), { minLength: 1 }),
    fc.subarray(NAMES.filter(isPlain), { minLength: 1 }),
  );
  const step = fc.record({
    action: fc.constantFrom('join', 'join', 'join', 'join afar', 'leave', 'leave'),
    pick: fc.nat(100),
    id: fc.constantFrom('0'.repeat(32), `${'0'.repeat(9)}${'5'.repeat(23)}`, '7'.repeat(32), ID),
  });

  test('only the oldest contender holds, and it does, in any mix and order', async () => {
    const property = fc.property(mixes, fc.array(step, { minLength: 10 }), (mix, steps) => {
      const bridge = new Bridge(SINCE.strictBridges, '');
      const queue: { library: LibraryName; path: string }[] = [];
      for (const { action, pick, id } of steps) {
        if (action === 'leave') {
          const [gone] = queue.splice(pick % (queue.length || 1), 1);
          if (gone) expect(bridge.delete(gone.path)).toBe(ErrorCode.Ok);
        } else {
          const library = action === 'join' ? mix[pick % mix.length]! : 'Curator mutex';
          const path = bridge.join(library, action === 'join' ? '/job' : '/far', id);
          const here = queue.filter((one) => one.path.startsWith('/job')).map((one) => one.library);
          const mayBeRefused =
            here.some((other) => isPlain(other) !== isPlain(library)) ||
            (isGo(library)
              ? here.includes('Curator latch')
              : /kazoo/.test(library) && id.startsWith('0') && /Curator/.test(here.join()));
          if (typeof path === 'string') queue.push({ library, path });
          else expect([path, mayBeRefused]).toEqual([ErrorCode.NoAuth, true]);
        }
        const holding = queue.map(({ library, path }) => bridge.holds(library, path));
        expect(holding).toEqual(queue.map((_, at) => at === 0));
      }
      for (const { path } of queue) bridge.delete(path);
      expect([bridge.children(), bridge.children('/far')]).toEqual([[], []]);
    });
    await fc.assert(property, { numRuns: rounds(60, 300) });
  });

  test.each(NAMES)('%s waits for another place, and then holds', (library) => {
    const bridge = new Bridge(SINCE.strictBridges, '');
    const first = bridge.join('Curator mutex', '/far');
    const own = bridge.join(library);
    bridge.join('Curator mutex', '/far');
    expect(bridge.holds(library, own)).toBe(false);
    bridge.delete(first);
    expect(bridge.holds(library, own)).toBe(true);
  });

  test.each(NAMES)('%s keeps its order when the bridge is added', (library) => {
    const bridge = new Bridge(SINCE.strictBridges);
    const paths = [bridge.join(library), bridge.join(library, '/job', '1'.repeat(32))];
    expect(bridge.bind()).toEqual({ kind: 'done' });
    expect(paths.map((path) => bridge.holds(library, path))).toEqual([true, false]);
  });

  test('kazoo is refused if Curator would sort its name first', () => {
    const bridge = new Bridge(SINCE.strictBridges, '');
    const first = bridge.join('Curator mutex', '/far');
    const curator = bridge.join('Curator mutex');
    expect(bridge.join('kazoo 2.11', '/job', '0'.repeat(32))).toBe(ErrorCode.NoAuth);
    expect(bridge.cause).toMatch(/own parent/);
    bridge.delete(first);
    expect(bridge.holds('Curator mutex', curator)).toBe(true);
  });

  test('no bridge is added while Curator and kazoo both hold', () => {
    const bridge = new Bridge(SINCE.strictBridges);
    const [kazoo] = [bridge.join('kazoo 2.11'), bridge.join('Curator mutex')];
    expect(bridge.bind()).toEqual({ kind: 'busy', lock: 'job' });
    bridge.delete(kazoo);
    expect(bridge.bind()).toEqual({ kind: 'done' });
  });

  test('a renamed mirror keeps its data, and stays out of reach', () => {
    const bridge = new Bridge(SINCE.strictBridges, '');
    bridge.create('/far/_c_1-lock-', BOTH, 'owner');
    for (const library of ['go-zookeeper/zk', 'kazoo 2.8', 'go-zookeeper/zk'] as const) {
      bridge.delete(bridge.join(library));
      const mirror = `/job/${bridge.children()}`;
      const { body: reply } = bridge.client.ask(OpCode.GetData, body.read(mirror));
      expect(reply.string()).toBe('zookeeper owner');
      expect(bridge.delete(mirror)).toBe(ErrorCode.NoAuth);
    }
  });
});

const CLAIMS: [string, number, RegExp][] = [
  ['/n_', BOTH, /own election/],
  ['/write-', BOTH, /not named as/],
  ['/x-72057594037927936-', BOTH, /WriteLock/],
  ['/member', EPHEMERAL, /not named as/],
  ['/item-', SEQUENTIAL, /not named as/],
  ['/touch', TTL, /not named as/],
  ['/my-lock-', BOTH, /not named as/],
  [`/${ID}__rlock__`, BOTH, /ReadLock/],
  ['/_c_1-__READ__0000000000', EPHEMERAL, /own sequence number/],
  [`/${ID}`, EPHEMERAL, /semaphore/],
];

describe.each([
  ['an exact name', '', '/job'],
  ['a pattern', '/*', '/job/7'],
] as const)('under %s', (_, suffix, parent) => {
  function bridged(level: number): Bridge {
    const bridge = new Bridge(level, suffix);
    bridge.create(parent, PERSISTENT);
    return bridge;
  }

  test.each(CLAIMS)('the child %s is refused, also in a multi', (name, flags, cause) => {
    const bridge = bridged(SINCE.strictBridges);
    expect(bridge.create(parent + name, flags)).toBe(ErrorCode.NoAuth);
    expect(bridge.cause).toMatch(cause);
    const create =
      flags === TTL ? body.createTtl(parent + name, 1) : body.create(parent + name, '', flags);
    const multi = body.multi([flags === TTL ? OpCode.CreateTtl : OpCode.Create, create]);
    expect(bridge.client.ask(OpCode.Multi, multi).error).toBe(ErrorCode.NoAuth);
    expect(bridge.children(parent)).toEqual([]);
  });

  test.each(CLAIMS)('the child %s is created below the strict level', (name, flags) => {
    const bridge = bridged(LENIENT);
    const path = bridge.create(parent + name, flags) as string;
    expect(path).toContain(parent + name);
    const isListed = flags !== SEQUENTIAL || suffix === '';
    const listed = bridge.unserved(`/job${suffix.replace('*', '')}`, suffix !== '');
    // Nothing shows that a client chose the number, or that a persistent node is not a parent.
    if (isListed && !name.includes('READ')) expect(listed).toEqual([`${parent.slice(1)} ${path}`]);
    else expect(listed).toEqual([]);
  });

  test.each([EPHEMERAL, TTL])('a node of kind %i is refused at the path itself', (flags) => {
    const bridge = bridged(SINCE.strictBridges);
    // NodeExists would make the client wait for the parent to go.
    expect(bridge.create(parent, flags)).toBe(ErrorCode.NoAuth);
    expect(bridge.create(parent, PERSISTENT)).toBe(ErrorCode.NodeExists);
    bridge.delete(parent);
    expect(bridge.create(parent, flags)).toBe(ErrorCode.NoAuth);
    expect(bridge.cause).toMatch(/at the bridged path/);
    expect(bridge.create(parent, CONTAINER)).toBe(parent);
  });

  test('semaphores are refused before they wait', () => {
    const bridge = bridged(SINCE.strictBridges);
    for (const path of ['/leases/_c_1-lease-', `-__lock__/${ID}__lock__`]) {
      expect(bridge.create(parent + path, BOTH)).toBe(ErrorCode.NoAuth);
      expect(bridge.cause).toMatch(/semaphore/);
    }
  });

  test('a claim from before the strict level stays, and keeps everybody out', () => {
    const bridge = bridged(LENIENT);
    const old = bridge.create(`${parent}/n_`, BOTH) as string;
    bridge.raise(SINCE.strictBridges);
    const far = parent.replace('job', 'far');
    const attempts = () => [parent, far].map((at) => typeof bridge.join('kazoo 2.11', at));
    expect(attempts()).toEqual(['number', 'number']);
    expect(bridge.delete(old)).toBe(ErrorCode.Ok);
    expect(attempts()).toEqual(['string', 'string']);
  });

  test('no bridge is added over a claim that it cannot queue', () => {
    const bridge = new Bridge(SINCE.strictBridges);
    bridge.create(parent, PERSISTENT);
    const path = bridge.create(`${parent}/n_`, BOTH);
    expect(bridge.bind(suffix)).toEqual({
      kind: 'invalid',
      why: expect.stringContaining(`${path}`),
    });
  });
});

describe('other nodes below a bridged path', () => {
  test('an exact name has none, whoever writes them', () => {
    const bridge = new Bridge(LENIENT, '');
    bridge.create('/job/locks', PERSISTENT);
    bridge.raise(SINCE.strictBridges);
    const errors = [
      bridge.create('/job/config', PERSISTENT),
      bridge.create('/job/leases', CONTAINER),
      bridge.create('/job/locks/_c_1-lock-', BOTH),
      bridge.create('/job/a/b/c', EPHEMERAL),
    ];
    expect(errors).toEqual(errors.map(() => ErrorCode.NoAuth));
    const write = { path: '/job/a/b', data: new Uint8Array(1), ifZxid: undefined };
    expect(bridge.submit(adminWriteCommand(write))).toMatchObject({ reason: 'bridged' });
    expect(bridge.unserved('/job')).toEqual(['job /job/locks']);
    expect(bridge.create('/jobs', EPHEMERAL)).toBe('/jobs');
  });

  test('an old child keeps out only the libraries that would misread it', () => {
    const bridge = new Bridge(LENIENT, '');
    bridge.create('/job/config', PERSISTENT);
    bridge.raise(SINCE.strictBridges);
    expect(bridge.join('go-zookeeper/zk')).toBe(ErrorCode.NoAuth);
    expect(bridge.holds('Curator mutex', bridge.join('Curator mutex'))).toBe(true);
  });

  test('a nested name is refused where it would disturb a contender', () => {
    const bridge = new Bridge(SINCE.strictBridges, '/*');
    bridge.join('go-zookeeper/zk', '/job/a');
    bridge.join('Curator mutex', '/job/b');
    const nested = (parent: string) => typeof bridge.join('kazoo 2.11', parent);
    expect(['/job/a/x', '/far/a/x/y', '/job/b/-1'].map(nested)).toEqual(Array(3).fill('number'));
    expect(bridge.create('/job/a/x', PERSISTENT)).toBe(ErrorCode.NoAuth);
    expect(bridge.create('/job/b/lease_holder', PERSISTENT, 'me')).toBe(ErrorCode.NoAuth);
    expect(['/job/b/x', '/job/c/x'].map(nested)).toEqual(['string', 'string']);
    expect(bridge.join('go-zookeeper/zk', '/job/c')).toBe(ErrorCode.NoAuth);
  });

  test('a lock whose path would be over 4 KiB is refused at every place', () => {
    const bridge = new Bridge(SINCE.strictBridges);
    const places = ['/job/', `/far/${'x'.repeat(1000)}`].map((location) => ({
      keyspace: ZOOKEEPER_KEYSPACE.id,
      location,
    }));
    bridge.submit(encodeBind({ name: 'job/*', places }));
    const deep = (levels: number) => `/job${'/a'.repeat(levels)}`;
    expect(bridge.create(`${deep(2047)}/b`, PERSISTENT)).toBe(ErrorCode.NoAuth);
    expect(bridge.join('Curator mutex', deep(2047))).toBe(ErrorCode.NoAuth);
    expect(bridge.cause).toMatch(/4 KiB/);
    expect(bridge.join('Curator mutex', deep(2046))).toBe(ErrorCode.NoAuth);
    expect(bridge.cause).toMatch(/mirror cannot be made/);
    expect(bridge.join('Curator mutex', `/job/${'a'.repeat(3000)}`)).toMatch(/-lock-\d{10}$/);
  });

  test('the list for doctor ends at its limit', () => {
    const bridge = new Bridge(LENIENT, '');
    for (let count = 0; count < 5; count++) bridge.create('/job/n_', BOTH);
    expect(bridge.unserved('/job', false, 3)).toHaveLength(3);
  });
});

test('the mirrors of the level before keep their names, and their contenders their order', () => {
  const bridge = new Bridge(LENIENT, '');
  const libraries: LibraryName[] = ['Curator mutex', 'kazoo 2.11', 'go-zookeeper/zk'];
  const paths = libraries.map((library, at) => bridge.join(library, at === 0 ? '/far' : '/job'));
  expect(bridge.children().filter((name) => name.includes('WRIT'))).toEqual(
    ['0000000000', '0000000001', '0000000003'].map((n) => `${n}__WRIT__${n}__lock__${n}`),
  );
  bridge.raise(SINCE.strictBridges);
  for (const library of ['kazoo 2.8', 'Curator latch'] as const) {
    libraries.push(library);
    paths.push(bridge.join(library));
  }
  while (paths.length > 0) {
    const holding = paths.map((path, at) => bridge.holds(libraries[at]!, path));
    expect(holding).toEqual(paths.map((_, at) => at === 0));
    libraries.shift();
    bridge.delete(paths.shift()!);
  }
  expect(bridge.children()).toEqual([]);
});

test('allowances that are empty or have an unknown bit are malformed', () => {
  const bridge = new Bridge(SINCE.strictBridges, '');
  for (const bits of [0, 4, Allowance.Literal | 128]) {
    expect(bridge.submit(encodeAllow('job', bits))).toMatchObject({ reason: 'malformed' });
  }
  expect(allowancesOf(bridge.world.machine, 'job')).toBe(0);
  bridge.submit(encodeAllow('job', Allowance.Literal));
  expect(allowancesOf(bridge.world.machine, 'job')).toBe(Allowance.Literal);
});
