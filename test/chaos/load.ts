import { checkHistory, monotonicNs, type Operation, tell } from '../../tools/checker/src/index.ts';
import type { Cluster, Member } from '../support/cluster.ts';
import { Etcd } from '../support/etcd.ts';
import { Redis, RedisError } from '../support/redis.ts';
import { rounds } from '../support/rounds.ts';
import { pass, until } from '../support/until.ts';
import { body, Op, ZooKeeper } from '../support/zookeeper.ts';

/** What one writer did: acknowledged keys, and those whose outcome nobody told. */
export interface Journal {
  readonly acknowledged: string[];
  readonly unknown: string[];
  /** When each acknowledgement came. */
  readonly acknowledgedMs: number[];
  /** All of it, for the checker. */
  readonly history: Operation[];
}

/** Writes unique keys one after another through one protocol of one member until told to stop. */
export interface Writer {
  readonly journal: Journal;
  stop(): Promise<void>;
}

interface Connection {
  /** What a write under that key is, in a history. */
  operation(key: string): object;
  /** What its answer tells: the witness. */
  write(key: string): Promise<object>;
  close(): void;
}

let pauseMs = 0;

/**
 * Slows all writers while a process starts: at full speed they take the cores that it needs. Long
 * runs keep the full load.
 */
export async function underLightLoad<T>(action: () => Promise<T>): Promise<T> {
  pauseMs = rounds(250, 0);
  try {
    return await action();
  } finally {
    pauseMs = 0;
  }
}

/** Starts a member. The full load is back when its admin port answers. */
export function startUnderLoad(member: Member): Promise<void> {
  member.start();
  const answers = async () => (await member.status()) !== undefined;
  return underLightLoad(() => until(answers, 120_000, () => member.output));
}

/** Reconnects when its connection fails; a failed write is never repeated under the same key. */
export function startWriter(name: string, open: () => Promise<Connection>, restMs = 0): Writer {
  const journal: Journal = { acknowledged: [], unknown: [], acknowledgedMs: [], history: [] };
  let stopping = false;
  const run = async (): Promise<void> => {
    for (let n = 0; !stopping;) {
      const connection = await open().catch(() => undefined);
      if (connection === undefined) {
        await pass(50);
        continue;
      }
      for (let broken = false; !stopping && !broken;) {
        if (pauseMs + restMs > 0) await pass(pauseMs + restMs);
        const key = `${name}-${++n}`;
        const base = { client: name, ...connection.operation(key), call: monotonicNs() };
        const record = (outcome: Operation['outcome'], told: object): void => {
          const when = { return: monotonicNs(), outcome };
          journal.history.push({ ...base, ...when, ...told } as Operation);
        };
        await connection.write(key).then(
          (told) => {
            record('ok', told);
            journal.acknowledged.push(key);
            journal.acknowledgedMs.push(performance.now());
          },
          ({ message }: Error) => {
            record('unknown', { error: message });
            journal.unknown.push(key);
            broken = true;
          },
        );
      }
      connection.close();
      // Lets a member that is gone be gone: no spinning on refused connections.
      await pass(20);
    }
  };
  const done = run();
  return {
    journal,
    stop() {
      stopping = true;
      return done;
    },
  };
}

export const etcdConnector = (member: Member) => async (): Promise<Connection> => {
  const client = new Etcd(member.ports.etcd);
  return {
    operation: (key) => ({ door: 'etcd', op: 'write', key: `load/${key}`, value: key }),
    write: async (key) => ({ revision: (await client.put(`load/${key}`, key)).header?.revision }),
    close: () => client.close(),
  };
};

export const zookeeperConnector = (member: Member) => async (): Promise<Connection> => {
  const client = await ZooKeeper.open(member.ports.zookeeper, 10_000);
  return {
    operation: (key) => ({ door: 'zookeeper', op: 'write', key: `/load/${key}`, value: key }),
    write: async (key) => {
      const { error, zxid } = await client.call(Op.create, body.create(`/load/${key}`, key));
      if (error !== 0) throw new Error(`create ${key}: ${error}`);
      return { revision: Number(zxid) };
    },
    close: () => client.close(),
  };
};

/** RPUSH-free "once" check: each key is a counter, so a second apply would show as 2. */
export const redisConnector = (member: Member) => async (): Promise<Connection> => {
  const client = await Redis.open(member.ports.redis);
  return {
    operation: (key) => ({ door: 'redis', op: 'add', key: `load:${key}`, value: 1 }),
    write: async (key) => {
      const reply = await client.call('INCR', `load:${key}`);
      if (reply instanceof RedisError) throw reply;
      return { result: reply };
    },
    close: () => client.close(),
  };
};

/** Takes one lock again and again. Each token must exceed all before it. */
const tokenConnector = (member: Member) => async (): Promise<Connection> => {
  const client = await Redis.open(member.ports.redis);
  return {
    operation: (key) => ({ door: 'redis', op: 'write', key: 'token-lock', value: key, lease: key }),
    write: async (key) => {
      const reply = await client.call('SET', 'token-lock', key, 'PX', 60_000, 'FENCE');
      if (typeof reply !== 'number') throw new Error(`SET FENCE: ${String(reply)}`);
      return { revision: reply };
    },
    close: () => client.close(),
  };
};

const CONNECTORS = {
  etcd: etcdConnector,
  zookeeper: zookeeperConnector,
  redis: redisConnector,
  token: tokenConnector,
};

/** A writer of each kind at each of these members. The keys of `run` differ from those of others. */
export async function startWriters(
  members: readonly Member[],
  run = '',
  restMs = 0,
): Promise<Writer[]> {
  const setUp = await ZooKeeper.open(members[0]!.ports.zookeeper);
  await setUp.call(Op.create, body.create('/load', ''));
  setUp.close();
  return members.flatMap((member) =>
    Object.entries(CONNECTORS).map(([kind, connector]) =>
      startWriter(`${kind}-${run}${member.name}`, connector(member), restMs),
    ),
  );
}

/**
 * Stops the writers, and returns what is wrong, as lines. Each acknowledged write must have been
 * applied once, and each other write at most once. Tokens must rise, and the states be equal.
 */
export async function violationsOf(
  cluster: Cluster,
  writers: readonly Writer[],
): Promise<string[]> {
  await Promise.all(writers.map((writer) => writer.stop()));
  const { ports } = cluster.members[0]!;
  const [etcd, redis] = [new Etcd(ports.etcd), await Redis.open(ports.redis)];
  const zookeeper = await ZooKeeper.open(ports.zookeeper);
  const operations = writers.flatMap(({ journal }) => journal.history);
  const counters = operations.filter(({ op }) => op === 'add').map(({ key }) => key);
  const counts = await Promise.all(redis.pipeline(counters.map((key) => ['GET', key])));
  const applied = new Map([
    ...(await etcd.prefix('load/')).kvs.map(({ key, version }) => [`${key}`, version] as const),
    ...(await zookeeper.children('/load')).map((name) => [`/load/${name}`, 1] as const),
    ...counters.map((key, i) => [key, Number(counts[i])] as const),
  ]);
  for (const client of [etcd, redis, zookeeper]) client.close();

  const verdicts = checkHistory(operations);
  const found = verdicts.filter(({ violations }) => violations.length > 0).flatMap(tell);
  const tokens = new Set<number>();
  for (const { key, outcome, revision } of operations) {
    const times = applied.get(key) ?? 0;
    if (key !== 'token-lock') {
      if (times > 1 || (times === 0 && outcome === 'ok'))
        found.push(`${key} was applied ${times} times`);
    } else if (revision !== undefined) {
      if (tokens.has(revision)) found.push(`token ${revision} was given twice`);
      tokens.add(revision);
    }
  }
  if (writers.some(({ journal }) => journal.acknowledged.length === 0))
    found.push('a writer never wrote');
  if (new Set(await cluster.stateHashes()).size > 1) found.push('the states differ');
  return found;
}

/** Longest time without an acknowledgement to one client, within [fromMs, toMs]. */
export function longestGapMs(
  { acknowledgedMs }: Pick<Journal, 'acknowledgedMs'>,
  fromMs: number,
  toMs: number,
): number {
  let longest = 0;
  let last = fromMs;
  for (const at of acknowledgedMs) {
    if (at < fromMs) last = Math.max(at, fromMs - 1000);
    if (at < fromMs || at > toMs) continue;
    longest = Math.max(longest, at - last);
    last = at;
  }
  return Math.max(longest, toMs - last);
}
