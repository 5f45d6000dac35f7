// A driver opens a client with `LIBRARY WAY ADDRESSES`. The client then answers `lock KEY`, or
// `read KEY` if its way is `replica`, and `close`.
import { IN_GO_LONG, IN_NODE, inJava, inPython, jars, type Runner } from '../drivers/runners.ts';

/** `replica` is a Sentinel client that is set to read from replicas. */
export type Way = 'sentinel' | 'replica' | 'cluster';

export interface Library extends Runner {
  readonly name: string;
  /** The driver's file or class. */
  readonly source: string;
  readonly ways: readonly Way[];
  /** Its reader picks one replica at random. It answers `uses PORT`, so a round can choose for it. */
  readonly picksReplica?: true;
  /** It keeps to one Sentinel, which it draws from those that it is given. */
  readonly drawsSentinel?: true;
}

const USUAL = { source: 'failover', ways: ['sentinel', 'replica', 'cluster'] } as const;
const IN_JAVA = {
  ...inJava(['Failover'], [jars('java-locks'), jars('redisson')]),
  source: 'Failover',
};

export const LIBRARIES: readonly Library[] = [
  { name: 'ioredis', ...USUAL, ...IN_NODE, picksReplica: true },
  { name: 'ioredis-socketTimeout', ...USUAL, ...IN_NODE, ways: ['replica'], picksReplica: true },
  { name: 'node-redis', ...USUAL, ...IN_NODE },
  { name: 'redis-py', ...USUAL, ...inPython('redis-py') },
  { name: 'go-redis', ...USUAL, ...IN_GO_LONG, drawsSentinel: true },
  { name: 'rueidis', ...USUAL, ...IN_GO_LONG },
  { name: 'Jedis', ...IN_JAVA, ways: ['sentinel', 'cluster'] },
  { name: 'Lettuce', ...USUAL, ...IN_JAVA },
  { name: 'Redisson', ...IN_JAVA, ways: ['sentinel', 'cluster'] },
];
