// How libraries take and release a lock. A caller keeps its lease or owner name for the whole run.
import { etcdApi } from '@lockstep/adapter-etcd';
import { ErrorCode } from '@lockstep/adapter-zookeeper';
import { CLOCK_RATE_MAX } from '../clock.ts';
import { body, Op } from '../wire/zookeeper.ts';
import { bytes } from '../workload/etcd-protocol-client.ts';
import { Flags } from '../workload/zookeeper-requests.ts';
import { type Caller, SESSION_MS, type Visit } from './caller.ts';
import type { Task } from './task.ts';

/** Whether the holder may still rely on its lock. */
export type Belief = () => boolean;

export interface Lock {
  /** One attempt. */
  acquire(): Task<Belief | undefined>;
  /** Undefined if the outcome is unknown. It is safe to repeat. */
  release(): Task<unknown>;
}

export type Recipe = (caller: Caller, name: string) => Task<Lock>;

const { KV, LEASE, LOCK, ELECTION } = etcdApi;
/** Longer than any run. */
const TTL_SECONDS = 3600;
const ALWAYS: Belief = () => true;
export const RELEASE =
  "return redis.call('get', KEYS[1]) == ARGV[1] and redis.call('del', KEYS[1]) or 0";

/** A read lock in a hash with a field for each reader, as Redisson keeps it. */
export const READ_LOCK = [
  "redis.call('hincrby', KEYS[1], ARGV[1], 1) redis.call('pexpire', KEYS[1], 600000)",
  "if redis.call('hexists', KEYS[1], ARGV[1]) == 1 then redis.call('pexpire', KEYS[1], 600000) end",
  "if redis.call('hexists', KEYS[1], ARGV[1]) == 1 then redis.call('hdel', KEYS[1], ARGV[1]) end",
] as const;

function lasting({ stage: { world } }: Caller, ttlMs: number): Belief {
  const untilMs = world.nowMs + ttlMs / CLOCK_RATE_MAX;
  return () => world.nowMs < untilMs;
}

function* leasedKey(caller: Caller, name: string): Task<{ lease: bigint; key: Buffer }> {
  const { ID } = yield* caller.insist(() => caller.etcd(LEASE.grant, { TTL: TTL_SECONDS }));
  return { lease: ID, key: bytes(`${name}/${ID.toString(16)}`) };
}

/** Go's `concurrency.Mutex`, which polls here instead of watching. */
function* mutex(caller: Caller, name: string): Task<Lock> {
  const { lease, key } = yield* leasedKey(caller, name);
  const none = bytes('');
  const own = { ...KV.range.request.decode(none), key };
  const prefix = { key: bytes(`${name}/`), rangeEnd: bytes(`${name}0`) };
  const oldest = { ...own, ...prefix, sortTarget: 2, sortOrder: 1, limit: 1 } as const;
  const requestPut = { ...KV.put.request.decode(none), key, lease };
  return {
    *acquire() {
      const entered = yield* caller.etcd(KV.txn, {
        compare: [{ result: 0, target: 1, key, createRevision: 0, rangeEnd: none }],
        success: [{ requestPut }, { requestRange: oldest }],
        failure: [{ requestRange: own }, { requestRange: oldest }],
      });
      let owner = entered?.responses[1]?.responseRange;
      for (let polls = 0; owner !== undefined && polls < 10; polls++) {
        if (owner.kvs[0] && key.equals(owner.kvs[0].key)) return ALWAYS;
        yield* caller.stage.sleep(100);
        owner = yield* caller.etcd(KV.range, oldest);
      }
      return undefined;
    },
    release: () => caller.etcd(KV.deleteRange, { key }),
  };
}

function* lockService(caller: Caller, name: string): Task<Lock> {
  const { lease, key } = yield* leasedKey(caller, name);
  return {
    *acquire() {
      return (yield* caller.etcd(LOCK.lock, { name: bytes(name), lease })) && ALWAYS;
    },
    release: () => caller.etcd(LOCK.unlock, { key }),
  };
}

function* campaign(caller: Caller, name: string): Task<Lock> {
  const { lease, key } = yield* leasedKey(caller, name);
  const request = { name: bytes(name), lease, value: bytes(caller.name) };
  let rev: number | undefined;
  return {
    *acquire() {
      rev = (yield* caller.etcd(ELECTION.campaign, request))?.leader?.rev;
      return rev === undefined ? undefined : ALWAYS;
    },
    release: () =>
      rev === undefined
        ? caller.etcd(KV.deleteRange, { key })
        : caller.etcd(ELECTION.resign, { leader: { name: request.name, key, rev, lease } }),
  };
}

/** A plain `DEL` is safe only for a holder with a long lease, so a repetition uses the script. */
function* setNx(caller: Caller, name: string): Task<Lock> {
  yield* caller.visit();
  const usesDel = caller.stream.chance(0.5);
  const ttlMs = usesDel ? TTL_SECONDS * 1000 : caller.stream.pick([3000, 30_000]);
  let holds = false;
  const release = (): Task<unknown> => {
    const words = holds && usesDel ? ['DEL', name] : ['EVAL', RELEASE, '1', name, caller.name];
    holds = false;
    return caller.redis(...words);
  };
  return {
    *acquire() {
      const belief = lasting(caller, ttlMs);
      holds = (yield* caller.redis('SET', name, caller.name, 'NX', 'PX', `${ttlMs}`)) === 'OK';
      if (holds) return belief;
      // An earlier attempt may have taken the lock.
      yield* caller.insist(release);
      return undefined;
    },
    release,
  };
}

function* lockCommand(caller: Caller, name: string): Task<Lock> {
  yield* caller.visit();
  return {
    *acquire() {
      const options = ['EX', `${TTL_SECONDS}`, 'BLOCK', caller.stream.pick(['0', '200', '2000'])];
      const token = yield* caller.redis('LOCK', 'ACQUIRE', name, caller.name, ...options);
      return typeof token === 'number' ? ALWAYS : undefined;
    },
    release: () => caller.redis('LOCK', 'RELEASE', name, caller.name),
  };
}

/** The holder relies on its open connection, which a frozen member cannot close. */
function* sessionLock(caller: Caller, name: string): Task<Lock> {
  const { world, faults } = caller.stage;
  return {
    ...(yield* lockCommand(caller, name)),
    *acquire() {
      const [visit, sentMs] = [yield* caller.visit(), world.nowMs];
      const options = ['SESSION', 'BLOCK', '2000'];
      const token = yield* caller.redis('LOCK', 'ACQUIRE', name, caller.name, ...options);
      if (typeof token !== 'number') return undefined;
      return () => visit.redis!.isOpen && !faults.wasFrozen(visit.member.node, sentMs);
    },
  };
}

/**
 * ZooKeeper's libraries trust a silent member for two thirds of the timeout. This holder trusts it
 * for the last third too, unless the member has closed the connection or was frozen.
 */
function inSession(caller: Caller, visit: Visit): Belief {
  const { world, faults } = caller.stage;
  const [sentMs, isWithinTimeout] = [world.nowMs, lasting(caller, SESSION_MS)];
  return () =>
    world.nowMs < sentMs + (SESSION_MS * 2) / 3 ||
    (isWithinTimeout() && visit.zookeeper!.isOpen && !faults.wasFrozen(visit.member.node, sentMs));
}

/** Each caller has a child with a fixed name, and holds the lock if it finds no other child. */
function* znode(caller: Caller, name: string): Task<Lock> {
  yield* caller.insist(() => caller.zookeeper([Op.create, body.create(`/${name}`)]));
  const path = `/${name}/${caller.name}`;
  const release = (): Task<unknown> => caller.zookeeper([Op.delete, body.delete(path)]);
  function* isAlone(): Task<boolean> {
    const created = yield* caller.zookeeper([Op.create, body.create(path, '', Flags.Ephemeral)]);
    if (created?.error !== ErrorCode.Ok) return false;
    const children = yield* caller.zookeeper([Op.getChildren, body.read(`/${name}`)]);
    return children?.body.strings().join() === caller.name;
  }
  return {
    *acquire() {
      const belief = inSession(caller, yield* caller.visit());
      if (yield* isAlone()) return belief;
      yield* caller.insist(release);
      return undefined;
    },
    release,
  };
}

function* consul(caller: Caller, name: string): Task<Lock> {
  const settings = `{"TTL":"${TTL_SECONDS}s","LockDelay":"0s"}`;
  const created = yield* caller.insist(() => caller.consul('PUT session/create', settings));
  const { ID } = JSON.parse(created.text) as { ID: string };
  return {
    *acquire() {
      const answer = yield* caller.consul(`PUT kv/${name}?acquire=${ID}`);
      return answer?.text === 'true' ? ALWAYS : undefined;
    },
    release: () => caller.consul(`PUT kv/${name}?release=${ID}`),
  };
}

export const RECIPES = {
  mutex,
  lockService,
  campaign,
  setNx,
  lockCommand,
  sessionLock,
  znode,
  consul,
} satisfies Record<string, Recipe>;
