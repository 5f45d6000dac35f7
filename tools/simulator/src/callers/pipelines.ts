// Redis programs that send a long pipeline, and close before it is answered.
import { leaderOf } from '../faults/leader.ts';
import { COSTLY, HEAVY } from '../work.ts';
import { type RedisConnection, RespError, type RespValue } from '../workload/redis-connection.ts';
import { FIRST_FAULT_MS } from './aimed-faults.ts';
import { type Caller, LIMIT_MS_MIN } from './caller.ts';
import { first, type Task } from './task.ts';
import { PATIENCE_MS } from './values.ts';

/** If the write of the value is undone, the list shows that. */
const SET_AND_PUSH =
  "redis.call('set', KEYS[2], 'old') return redis.call('rpush', KEYS[1], ARGV[1])";

/** Appends 0, 1, 2 and so on to the list. The command at `setsAt` also sets the caller's value. */
function appends({ name }: Caller, list: string, length: number, setsAt: number): string[][] {
  return Array.from({ length }, (_, at) =>
    at === setsAt ? ['EVAL', SET_AND_PUSH, '2', list, name, `${at}`] : ['RPUSH', list, `${at}`],
  );
}

/** Returns the replies, which arrive later. */
function send(connection: RedisConnection, commands: string[][]): RespValue[] {
  const replies: RespValue[] = [];
  const reply = (value: RespValue | undefined): void => {
    if (value !== undefined) replies.push(value);
  };
  connection.pipeline(commands.map((words) => ({ words, reply })));
  return replies;
}

/** Reads the list once it has stopped growing. */
function* settled(caller: Caller, list: string): Task<string[]> {
  for (let length = -1; ;) {
    const items = (yield* caller.insist(() => caller.redis('LRANGE', list, '0', '-1'))) as string[];
    if (items.length === length) return items;
    length = items.length;
    yield* caller.stage.sleep(Math.max(1000, caller.stage.faults.remainingMs));
  }
}

/**
 * NoHoles: a newer write overtakes one command in the middle of a closed connection's pipeline.
 * What is applied must be a prefix. Cheap commands share an entry, and costly ones need many.
 */
export function* closeAndOvertake(caller: Caller): Task {
  const { stage, stream, name } = caller;
  const { world, faults, oracle } = stage;
  const term = (): number => Math.max(...stage.nodes.map(({ replica }) => replica?.raft.term ?? 0));
  caller.limitMs = PATIENCE_MS;
  for (let round = 0; !faults.areOver; round++) {
    const list = `${stream.pick([name, `${COSTLY} ${name}`])}:${round}`;
    const length = stream.between(10, 80);
    const setsAt = stream.between(length >> 1, length - 4);
    const [connection, firstTerm] = [yield* caller.connect(), term()];
    faults.aim(connection.adapters.node);
    const replies = send(connection, appends(caller, list, length, setsAt));
    yield* stage.sleep(stream.pick([0, 100, LIMIT_MS_MIN]));
    if (stream.chance(0.7)) connection.socket.finish();
    else connection.socket.close();
    stage.after(stream.below(500), () => faults.aim(connection.adapters.node));
    yield* caller.insist(() => caller.redis('SET', name, 'new'));
    const items = yield* settled(caller, list);
    // On an open connection, a refusal is one error reply.
    if (replies.some((reply) => reply instanceof RespError)) continue;
    const hole = items.findIndex((item, at) => item !== `${at}`);
    if (hole >= 0) world.fail('NoHoles', `${list} lacks ${hole}, and has ${items[hole]}`);
    if (items.length !== setsAt) continue;
    oracle.count(term() > firstTerm ? 'pipelines cut in a failover' : 'pipelines cut');
  }
}

/**
 * A job sets a status that all workers share, stores its results, releases its lock and exits,
 * while its member pauses and another worker sets the status too. SentIsApplied: only the status is
 * lost. NoHoles: unless the job goes on to build on its status, or the other worker has.
 */
export function* finishAndExit(caller: Caller): Task {
  const { stage, stream, name } = caller;
  const { world, faults, oracle } = stage;
  caller.limitMs = PATIENCE_MS;
  yield* stage.sleep(FIRST_FAULT_MS);
  for (let round = 0; !faults.areOver; round++) {
    const [key, lock] = [`${name}:${round}:status`, `${name}:${round}:lock`];
    const list = `${stream.pick([name, `${COSTLY} ${name}`])}:${round}`;
    const [set, add, get] = stream.pick([
      [
        ['SET', key],
        ['INCR', key],
        ['GET', key],
      ],
      [
        ['SETEX', key, '600'],
        ['INCR', key],
        ['GET', key],
      ],
      [
        ['HSET', key, 'f'],
        ['HINCRBY', key, 'f', '1'],
        ['HGET', key, 'f'],
      ],
    ] as const);
    const adder = stream.pick(['nobody', 'nobody', 'the job', 'the other'] as const);
    const job = yield* caller.connect();
    const { node } = job.adapters;
    const other = yield* caller.connect(stage.members.find((member) => member.node !== node));
    yield* first((resume) => job.ask(['SETNX', lock, name], resume));
    yield* stage.sleep(300);
    if (node === leaderOf(stage.nodes)) continue;
    faults.aim(node);
    yield* stage.sleep(30);
    if (!faults.wasFrozen(node, world.nowMs + 300)) continue;
    const results = appends(caller, list, stream.pick([1, 1, 30]), -1);
    send(job, [
      [...set, '10'],
      ...results,
      ...(adder === 'the job' ? [[...add]] : []),
      ['DEL', lock],
    ]);
    job.socket.finish();
    send(other, [adder === 'the other' ? [...add] : [...set, '20'], ['RPUSH', list, 'other']]);
    const stored = (yield* settled(caller, list)).length - 1;
    const found = [yield* caller.redis(...get), stored, yield* caller.redis('EXISTS', lock)];
    const expected = {
      nobody: [20, results.length, 0],
      'the job': [20, results.length, 1],
      'the other': [1, 0, 1],
    }[adder];
    if (`${found}` !== `${expected}`) {
      const what = `${adder} adds to ${key}: status, results and lock are ${found}`;
      world.fail(adder === 'nobody' ? 'SentIsApplied' : 'NoHoles', what);
    }
    oracle.count(`status increased by ${adder}`);
  }
}

/**
 * SentIsApplied, without faults: a long load that ends with the release of its lock. The client
 * exits at once, or half-closes and reads its replies. Then it does not give way to a newer value.
 */
export function* loadAndClose(caller: Caller): Task {
  const { stage, stream, name } = caller;
  const { world, oracle } = stage;
  const lock = `${name}:lock`;
  caller.limitMs = PATIENCE_MS;
  for (let round = 0; !stage.faults.areOver; round++) {
    const [list, length] = [`${HEAVY} ${name}:${round}`, stream.between(60, 120)];
    const halfCloses = stream.chance(0.5);
    if ((yield* caller.redis('SET', lock, name, 'NX', 'EX', '3600')) !== 'OK')
      world.fail('SentIsApplied', `${name} has sent its release, and the lock is still taken`);
    const connection = yield* caller.connect();
    // Until a member has applied the grant, it cannot tell that the release is newer.
    yield* first((resume) => connection.ask(['GET', lock], resume));
    // The load also claims a key, and removes that claim again.
    const claim = [
      ['SETNX', `${list}:claim`, name],
      ['DEL', `${list}:claim`],
    ];
    const commands = [...appends(caller, list, length, length - 1), ...claim, ['DEL', lock]];
    const replies = send(connection, commands);
    if (halfCloses) {
      connection.socket.halfClose();
      while (replies.length < length / 2 && connection.isOpen) yield* stage.sleep(10);
      yield* caller.redis('SET', name, 'new');
      while (connection.isOpen) yield* stage.sleep(100);
      const confirmed = replies.filter((reply) => typeof reply === 'number').length;
      if (confirmed < commands.length)
        world.fail('NeverRefused', `${name} gets ${confirmed} of ${commands.length} replies`);
    } else connection.socket.finish();
    const items = yield* settled(caller, list);
    if (items.length < length)
      world.fail('SentIsApplied', `${list} has ${items.length} of ${length} items`);
    oracle.count(halfCloses ? 'half-closed loads' : 'loads with an exit');
  }
}

/**
 * ShortPipelineWhole: a client replaces a list, and repeats that on a new connection after each
 * timeout. As in Redis, no attempt's commands come between those of another.
 */
export function* replaceList(caller: Caller): Task {
  const { stage, stream, name } = caller;
  const { world, faults, oracle } = stage;
  caller.limitMs = PATIENCE_MS;
  // The scheduler is most cautious with the first commands of a kind, so those should meet a fault.
  yield* stage.sleep(FIRST_FAULT_MS);
  while (!faults.areOver) {
    const items = [...'abcde'.slice(0, stream.between(1, 5))];
    const commands = [['DEL', name], ...items.map((item) => ['RPUSH', name, item])];
    let connection = yield* caller.connect();
    faults.aim(connection.adapters.node);
    for (;;) {
      const replies = send(connection, commands);
      yield* stage.sleep(LIMIT_MS_MIN);
      connection.socket.finish();
      if (replies.filter((reply) => typeof reply === 'number').length === commands.length) break;
      oracle.count('pipelines repeated');
      const stays = connection.adapters.isOpen && stream.chance(0.7);
      connection = yield* caller.connect(stays ? connection.adapters : undefined);
    }
    const found = yield* settled(caller, name);
    if (`${found}` !== `${items}`) world.fail('ShortPipelineWhole', `${name} is ${found}`);
  }
}
