// Mixes joint holds with ordinary commands, bridges and time, and checks the ties after each step.
import { setImmediate as nextIteration } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { ETCD } from '../../packages/adapter-etcd/src/index.ts';
import { KV } from '../../packages/adapter-etcd/src/wire/api.ts';
import { JOIN } from '../../packages/adapter-etcd/src/wire/join.ts';
import { redisKeyspaces } from '../../packages/adapter-redis/src/index.ts';
import { FEATURE_LEVEL, fromByteString } from '../../packages/model/src/index.ts';
import { LocalCheckpoint } from '../../packages/replica/src/index.ts';
import { seededRandom } from '../../packages/replica/test/test-world.ts';
import {
  createStateMachine,
  encodeBind,
  encodeUnbind,
  JOINT_TIES,
  jointHoldAt,
  lockPlaceAt,
  type StateMachineOptions,
  type StateReader,
} from '../../packages/state-machine/src/index.ts';
import { bridgedMember } from '../support/bridged-member.ts';
import '../support/costly-invariants.ts';

const SEEDS = process.env.LOCKSTEP_LONG ? 200 : 4;
const STEPS = 400;
const NAMES = ['a', 'b', 'a/sub'];
const TTL_MS = 5000;
const REDIS = redisKeyspaces[0]!;

const b = (text: string) => Buffer.from(text);
const put = (key: string, value: string, lease = 0n) => ({
  requestPut: {
    key: b(key),
    value: b(value),
    lease,
    prevKv: false,
    ignoreValue: false,
    ignoreLease: false,
  },
});
const deletion = (from: string, to = '') => ({
  requestDeleteRange: { key: b(from), rangeEnd: b(to), prevKv: false },
});

function keysOf(state: StateReader, prefix = ''): string[] {
  const keys: string[] = [];
  state.range(ETCD, prefix, `${prefix}\xff`, (key) => void keys.push(key));
  return keys;
}

/** Every tie has its two records, and no half of a hold is left without its tie. */
function checkTies(state: StateReader): void {
  const tied = new Set<string>();
  for (const name of NAMES) {
    const hold = jointHoldAt(state, REDIS, name);
    const record = state.get(REDIS, name);
    if (hold === undefined) {
      const isEndless = state.lockNote(REDIS, name) && record!.value.text?.startsWith('joiner');
      expect(isEndless, `the Redis key '${name}' has lost its tie`).toBeFalsy();
      continue;
    }
    const { key } = state.get(JOINT_TIES, `${REDIS.id}:${name}`)!.value;
    expect(state.get(JOINT_TIES, `${ETCD.id}:${key}`)?.value.key).toBe(name);
    // A bridged Redis key has the bridge's ticket, which is older.
    const token = hold.queued.createRevision;
    if (record!.createRevision < token) expect(record!.token).toBeLessThan(token);
    else expect(record!.token).toBe(token);
    const sameToken = (other: string) => state.get(ETCD, other)!.createRevision === token;
    const queue = keysOf(state, `${name}/`).filter((one) => !one.includes('/', name.length + 1));
    expect(queue.filter(sameToken)).toEqual([key]);
    tied.add(key);
  }
  expect(state.size(JOINT_TIES)).toBe(2 * tied.size);
  const strays = keysOf(state).filter((key) => {
    const location = /^(.*)\/bridge-\d+$/.exec(key)?.[1];
    return location && !tied.has(key) && !lockPlaceAt(state, ETCD, location);
  });
  expect(strays).toEqual([]);
}

it.each(Array.from({ length: SEEDS }, (_, seed) => seed + 1))('seed %i', async (seed) => {
  let options!: StateMachineOptions;
  const member = await bridgedMember(FEATURE_LEVEL, 'job', (given) => {
    options = given;
    return createStateMachine(given);
  });
  const { state, redis, etcd } = member;
  const random = seededRandom(seed);
  const pick = <T>(values: readonly T[]): T => values[random.u32() % values.length]!;
  const leases: bigint[] = [];
  let owners = 0;

  /** Returns when the request is answered or applied, so that it may go on waiting. */
  async function send(request: () => Promise<unknown>): Promise<void> {
    const before = state.appliedIndex;
    let isAnswered = false;
    void Promise.allSettled([request()]).then(() => (isAnswered = true));
    while (!isAnswered && state.appliedIndex === before) await nextIteration();
  }
  async function queueFor(verb: string, name: string): Promise<void> {
    const own = await member.connect();
    await send(() =>
      own.call('LOCK', verb, name, `owner-${++owners}`, 'PX', TTL_MS, 'BLOCK', 3000),
    );
  }
  async function contender(name: string) {
    const lease = await etcd.grant(TTL_MS / 1000);
    leases.push(lease);
    return put(`${name}/${lease.toString(16)}`, '', lease);
  }
  async function join(name: string): Promise<void> {
    const success = [await contender(name), put(name, `joiner-${++owners}`)];
    await send(() => etcd.call(JOIN, { success }));
  }
  const txn = (...success: object[]) => Promise.allSettled([etcd.call(KV.txn, { success })]);
  const someKey = (name: string) => pick([...keysOf(state, `${name}/`), `${name}/none`]);
  const ownerOf = (name: string) => state.get(REDIS, name)?.value.text ?? 'nobody';
  const script = (name: string, code: string) => redis('EVAL', code, 1, name);
  const bind = (name: string, inEtcd: string, inRedis: string) => {
    const places = [
      { keyspace: ETCD.id, location: inEtcd },
      { keyspace: REDIS.id, location: inRedis },
    ];
    return member.apply(encodeBind({ name, places }));
  };

  const holds = [(name: string) => queueFor('HOLD', name), join];
  const steps: ((name: string) => unknown)[] = [
    ...holds,
    ...holds,
    ...holds,
    ...holds,
    (name) => queueFor('ACQUIRE', name),
    (name) => redis('LOCK', 'RELEASE', name, ownerOf(name)),
    (name) => redis('LOCK', 'FORCE', name, 'DELAY', pick([1, 500])),
    (name) => redis('LOCK', 'DELAY', name, pick([0, 500])),
    (name) => redis('SET', name, 'other', 'PX', 1000, ...pick([[], ['NX']])),
    (name) => redis(pick(['DEL', 'GETDEL']), name),
    (name) => redis('APPEND', name, '+'),
    (name) => redis('PEXPIRE', name, pick([0, 100, TTL_MS])),
    (name) => redis('RENAME', name, pick(NAMES)),
    (name) => redis('COPY', name, pick(NAMES), 'REPLACE'),
    (name) => redis('MOVE', name, 1),
    () => redis(...pick([['SWAPDB', 0, 1], ['FLUSHDB'], ['FLUSHALL']])),
    (name) => script(name, "redis.call('DEL', KEYS[1]) redis.call('SET', KEYS[1], 'x', 'PX', 99)"),
    // It runs out of steps, and is undone.
    (name) => script(name, "redis.call('DEL', KEYS[1]) while true do redis.call('PING') end"),
    async (name) => txn(await contender(name)),
    async (name) => txn(deletion(someKey(name)), await contender(pick(NAMES))),
    (name) => txn(deletion(`${name}/`, `${name}0`)),
    () => txn(deletion('a', 'c')),
    () => Promise.allSettled([etcd.revoke(pick([1n, ...leases.slice(-5)]))]),
    (name) => bind(name, pick([name, 'elsewhere']), pick([name, 'elsewhere'])),
    (name) => member.apply(encodeUnbind(name)),
    (name) => member.apply(encodeUnbind(name)),
    () => member.pass(pick([100, 1000, 3000])),
    () => member.pass(pick([100, 1000, 3000])),
  ];

  const tokens = new Map<string, number>();
  for (let step = 1; step <= STEPS; step++) {
    await pick(steps)(pick(NAMES));
    checkTies(state);
    for (const name of NAMES) {
      const hold = jointHoldAt(state, REDIS, name);
      if (hold === undefined || hold.blocker() !== undefined) continue;
      const { token } = state.get(REDIS, name)!;
      expect(token).toBeGreaterThanOrEqual(tokens.get(name) ?? 0);
      tokens.set(name, token);
    }
    if (step % 100 !== 0) continue;
    const reloaded = createStateMachine({ ...options, image: new LocalCheckpoint() });
    const hash = state.stateHash();
    for (const { key, value } of (options.image as LocalCheckpoint).records()) {
      reloaded.load(fromByteString(key), value);
    }
    reloaded.loaded();
    expect(reloaded.stateHash()).toBe(hash);
    checkTies(reloaded);
  }
  expect(tokens.size).toBeGreaterThan(0);
  member.pass(6 * TTL_MS);
  expect([state.size(JOINT_TIES), keysOf(state).filter((key) => !key.includes('bridge-'))]).toEqual(
    [0, []],
  );
});
