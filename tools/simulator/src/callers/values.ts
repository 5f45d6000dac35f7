// Programs that write values, and check what they read back.
import { etcdApi } from '@lockstep/adapter-etcd';
import { ErrorCode } from '@lockstep/adapter-zookeeper';
import { body, Op } from '../wire/zookeeper.ts';
import { bytes } from '../workload/etcd-protocol-client.ts';
import type { Protocol } from '../workload/plain-connection.ts';
import { FIRST_FAULT_MS } from './aimed-faults.ts';
import type { Caller, Visit } from './caller.ts';
import { READ_LOCK } from './recipes.ts';
import type { Task } from './task.ts';

/** Each request returns undefined if its outcome is unknown. */
interface Register {
  put(value: string): Task<unknown>;
  /** Any other change. */
  change(): Task<unknown>;
  get(): Task<string | undefined>;
}

const { KV } = etcdApi;
/** Longer than a member's own time limits. */
export const PATIENCE_MS = 30_000;

export const REGISTERS: Record<Protocol, (caller: Caller, key: string) => Register> = {
  etcd: (caller, key) => ({
    put: (value) => caller.etcd(KV.put, { key: bytes(key), value: bytes(value) }),
    change() {
      const rangeEnd = bytes(caller.stream.pick(['', `${key}0`]));
      return caller.etcd(KV.deleteRange, { key: bytes(key), rangeEnd });
    },
    *get() {
      const response = yield* caller.etcd(KV.range, { key: bytes(key) });
      return response && `${response.kvs[0]?.value}`;
    },
  }),
  redis: (caller, key) => ({
    put: (value) => caller.redis('SET', key, value),
    change() {
      const mayCount = caller.stage.protectsValues || caller.limitMs === PATIENCE_MS;
      return caller.redis(caller.stream.pick(mayCount ? ['DEL', 'INCR'] : ['DEL']), key);
    },
    *get() {
      const value = yield* caller.redis('GET', key);
      return value === undefined ? undefined : `${value}`;
    },
  }),
  zookeeper: (caller, key) => ({
    *put(value) {
      let reply = yield* caller.zookeeper([Op.setData, body.setData(`/${key}`, value)]);
      if (reply?.error === ErrorCode.NoNode) {
        reply = yield* caller.zookeeper([Op.create, body.create(`/${key}`, value)]);
      }
      return reply?.error === ErrorCode.Ok ? reply : undefined;
    },
    change: () => caller.zookeeper([Op.delete, body.delete(`/${key}`)]),
    *get() {
      const path = `/${key}`;
      const reply = yield* caller.zookeeper(
        [Op.sync, body.path(path)],
        [Op.getData, body.read(path)],
      );
      return reply && (reply.error === ErrorCode.Ok ? reply.body.text() : 'nothing');
    },
  }),
  consul: (caller, key) => ({
    put: (value) => caller.consul(`PUT kv/${key}`, value),
    change: () => caller.consul(`DELETE kv/${key}`),
    *get() {
      return (yield* caller.consul(`GET kv/${key}?raw&consistent`))?.text;
    },
  }),
};

/** NoLateWrite: a key's only writer reads its last confirmed value, whatever it gave up. */
export function* overwrite(caller: Caller, protocol: Protocol): Task {
  const { stage, stream, name } = caller;
  const register = REGISTERS[protocol](caller, name);
  caller.takeHabits(protocol === 'zookeeper');
  if (!stage.protectsValues) caller.stuckShare = 0;
  for (let value = 0; !stage.faults.areOver; value += stream.pick([0, 10, 10])) {
    yield* caller.aim();
    yield* caller.flood();
    yield* stream.chance(0.5) ? register.put(`${value + 5}`) : register.change();
    yield* caller.insist(() => register.put(`${value}`));
    yield* stage.sleep(stream.exponential(200) + stream.pick([0, 1, 1]) * stage.faults.remainingMs);
    const read = yield* caller.insist(register.get);
    stage.oracle.count('values read back');
    if (read !== `${value}`)
      stage.world.fail('NoLateWrite', `${name} wrote ${value}, and reads ${read}`);
  }
}

/** FailoverInvisible: a caller that keeps waiting at a live member gets no error. */
export function* keepWaiting(caller: Caller, protocol: Protocol): Task {
  const { stage, stream, name } = caller;
  const register = REGISTERS[protocol](caller, 'shared');
  caller.limitMs = PATIENCE_MS;
  let served: Visit | undefined;
  while (!stage.faults.areOver) {
    yield* stage.sleep(stream.exponential(100));
    yield* caller.aim();
    const visit = yield* caller.visit();
    const wasServing = visit === served;
    if (yield* register.put(name)) served = visit;
    stage.oracle.count('patient writes');
    if (visit.failure !== undefined && wasServing && visit.member.isOpen) {
      stage.world.fail('FailoverInvisible', `${name} gets: ${visit.failure}`);
    }
  }
}

/** SentIsApplied: a healthy cluster applies a write whose caller closes at once. */
export function* sendAndClose(caller: Caller, protocol: Protocol): Task {
  const { stage, name } = caller;
  const register = REGISTERS[protocol](caller, name);
  yield* caller.insist(() => register.put('first'));
  if (stage.world.nowMs > FIRST_FAULT_MS - 500) return;
  Object.assign(caller, { limitMs: 0, stuckShare: 0 });
  yield* register.put('second');
  caller.limitMs = 1000;
  const read = yield* caller.insist(register.get);
  stage.oracle.count('writes with a close');
  if (read !== 'second') stage.world.fail('SentIsApplied', `${name} reads ${read}`);
}

/**
 * SentIsApplied: a pause loses no write whose caller closes at once, also not the release of a read
 * lock that another reader takes meanwhile. NoJobLost: nor a job.
 */
export function* sendAndExit(caller: Caller): Task {
  const { stage, stream, name } = caller;
  const [take, , release] = READ_LOCK;
  caller.stuckShare = 0;
  for (let round = 0; !stage.faults.areOver; round++) {
    const [key, lock] = [`${name}:${round}`, `${name}:${round}:lock`];
    caller.limitMs = PATIENCE_MS;
    yield* caller.insist(() => caller.redis('LPUSH', key, 'job'));
    yield* caller.insist(() => caller.redis('EVAL', take, '1', lock, name));
    yield* caller.aim();
    yield* stage.sleep(30);
    const { node } = (yield* caller.visit()).member;
    const isPaused = stage.faults.wasFrozen(node, stage.world.nowMs + 350);
    const deed = isPaused ? stream.pick(['push', 'pop', 'release'] as const) : 'push';
    if (isPaused) stage.oracle.count(`exits in a pause: ${deed}`);
    const [request, check, expected] = (
      {
        push: [['LPUSH', key, 'next'], ['LLEN', key], 2],
        pop: [['LPOP', key], ['LLEN', key], 1],
        release: [['EVAL', release, '1', lock, name], ['HEXISTS', lock, name], 0],
      } as const
    )[deed];
    const other = yield* caller.connect(stage.members.find((member) => member.node !== node));
    other.ask(['EVAL', take, '1', lock, 'another reader'], () => other.close());
    caller.limitMs = 0;
    yield* caller.redis(...request);
    yield* stage.sleep(stage.faults.remainingMs);
    caller.limitMs = PATIENCE_MS;
    const found = yield* caller.insist(() => caller.redis(...check));
    if (found !== expected)
      stage.world.fail(deed === 'pop' ? 'NoJobLost' : 'SentIsApplied', `${check} gives ${found}`);
  }
}

/** NoEffectTwice: like ioredis, it resends after a hang-up. Only a member's death excuses that. */
export function* increment(caller: Caller): Task {
  const { stage, stream, name } = caller;
  caller.limitMs = PATIENCE_MS;
  for (let calls = 1; !stage.faults.areOver;) {
    yield* caller.aim();
    const visit = yield* caller.visit();
    const written = visit.redis?.socket.lastWritten;
    const count = yield* caller.redis('INCR', `${name}:${calls}`);
    if (Number(count) > 1)
      stage.world.fail('NoEffectTwice', `call ${calls} of ${name} gives ${count}`);
    const isUnanswered = visit.redis?.socket.lastWritten === written;
    if (visit.failure === 'closed' && isUnanswered && visit.member.isOpen) {
      yield* stage.sleep(stage.faults.remainingMs);
      continue;
    }
    calls += 1;
    stage.oracle.count('increments');
    yield* stage.sleep(stream.exponential(200));
  }
}

/** SessionOrder: if a ZooKeeper request has no effect, the one that was sent after it has none. */
export function* pipeline(caller: Caller): Task {
  const { stage, stream, name } = caller;
  const register = REGISTERS.zookeeper(caller, name);
  const exists = (path: string) =>
    caller.insist(() => caller.zookeeper([Op.sync, body.path('/')], [Op.exists, body.read(path)]));
  for (const path of [`/${name}`, '/early', '/late']) {
    yield* caller.insist(() => caller.zookeeper([Op.create, body.create(path)]));
  }
  for (let round = 0; !stage.faults.areOver; round++) {
    const [early, late] = [`/early/${round}`, `/late/${round}`];
    const both = body.multi(
      [Op.setData, body.setData(`/${name}`, 'old')],
      [Op.create, body.create(early)],
    );
    yield* caller.aim();
    yield* caller.zookeeper([Op.multi, both], [Op.create, body.create(late)]);
    yield* caller.insist(() => register.put('new'));
    yield* stage.sleep(stream.exponential(200) + stage.faults.remainingMs);
    stage.oracle.count('pipelines');
    if (
      (yield* exists(late)).error === ErrorCode.Ok &&
      (yield* exists(early)).error !== ErrorCode.Ok
    ) {
      stage.world.fail('SessionOrder', `${late} exists without ${early}`);
    }
  }
}
