// The costliest plain requests that the limits allow.
import { etcdApi } from '@lockstep/adapter-etcd';
import { field, grpcFrame } from '../../../tools/bench/src/neighbours/etcd-client.ts';
import { putMany } from '../../../tools/bench/src/neighbours/etcd-noises.ts';
import { GrpcConnection } from '../../../tools/bench/src/neighbours/grpc-connection.ts';
import {
  inSequence,
  inTurn,
  type Noise,
  times,
} from '../../../tools/bench/src/neighbours/noise.ts';
import { askRedis, askRedisAt } from '../../../tools/bench/src/requests.ts';
import { encode, RawClient } from '../../support/redis.ts';

const ITEMS = 100_000;
const BATCH = 2000;

/** Each step is a list of commands that are sent together. */
function redisNoise(id: string, steps: () => string[][][], more?: Partial<Noise>): Noise {
  return {
    id,
    protocol: 'redis',
    title: id,
    async open(port) {
      const connection = await RawClient.open(port);
      const sends = steps().map((commands) => {
        const encoded = commands.map((words) => encode(words));
        return () => Promise.all(encoded.map((one) => askRedis(connection, one)));
      });
      return { send: inTurn(...sends), close: () => connection.close() };
    },
    ...more,
  };
}

async function storeLargeSet(port: number): Promise<void> {
  const members = (batch) => times(BATCH, (i) => [`${i}`, `user${batch}:${i}`]).flat();
  await inSequence(ITEMS / BATCH, (batch) =>
    askRedisAt(port, [['ZADD', 'large', ...members(batch)]]),
  );
  await askRedisAt(port, [['ZADD', 'small', '1', 'user']]);
  await askRedisAt(
    port,
    times(300, () => ['ZUNIONSTORE', 'board', '1', 'small']),
  );
}

const UNION = 'return redis.call("ZUNIONSTORE", KEYS[1], 1, KEYS[2])';
const keys = (): string[] => times(ITEMS, (i) => `key${i}`);
const ofLargeSet = { depth: 30, prepare: storeLargeSet };

const prefixDeletes: Noise = {
  id: 'deletions of a prefix of 100,000 keys',
  protocol: 'etcd',
  title: 'fills a prefix and deletes it',
  open(port, name) {
    const connection = new GrpcConnection(port);
    const range = Buffer.concat([
      field(1, Buffer.from(`${name}/`)),
      field(2, Buffer.from(`${name}0`)),
    ]);
    const send = async () => {
      await Promise.all(times(ITEMS / 125, (i) => putMany(connection, `${name}/${i}`)));
      await connection.unary(etcdApi.KV.deleteRange.path, grpcFrame(range));
    };
    return { send, close: () => connection.close() };
  },
};

/** Each takes up to about a second. */
export const LONG_REQUESTS: readonly Noise[] = [
  redisNoise('unions of 100,000', () => [[['ZUNIONSTORE', 'board', '1', 'large']]], ofLargeSet),
  redisNoise(
    'scripts with such a union',
    () => [[['EVAL', UNION, '2', 'board', 'large']]],
    ofLargeSet,
  ),
  redisNoise(
    'reads of 100,000',
    () => [[['ZRANGE', 'large', '0', '-1', 'WITHSCORES']]],
    ofLargeSet,
  ),
  redisNoise('values of 16 MiB', () => [[['SET', 'report', 'x'.repeat(16 * 1024 * 1024)]]]),
  redisNoise('MSET and DEL of 100,000 keys', () => [
    [['MSET', ...keys().flatMap((key) => [key, 'v'])]],
    [['DEL', ...keys()]],
  ]),
  prefixDeletes,
];

export const LARGEST_MULTI: Noise = redisNoise('MULTIs of 100,000 writes', () => [
  [['MULTI'], ...keys().map((key) => ['HSET', key, 'field', 'v']), ['EXEC']],
]);
