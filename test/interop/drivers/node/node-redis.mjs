// node-redis. ../libraries.ts describes the calls.
import { createClient, createCluster, createSentinel } from 'redis';
import { parse, plainLock, producer } from './redis-locks.mjs';

function create({ mode, nodes }) {
  if (mode === undefined) return createClient({ socket: nodes[0] });
  if (mode === 'cluster') return createCluster({ rootNodes: nodes.map((socket) => ({ socket })) });
  const replicaPoolSize = mode === 'replica' ? 1 : 0;
  return createSentinel({ name: 'mymaster', sentinelRootNodes: nodes, replicaPoolSize });
}

// Its background failures must not end the other clients.
process.on('unhandledRejection', (error) => console.error(error));

export const RECIPES = {
  async 'SET-NX'(addresses) {
    const redis = create(parse(addresses));
    await redis.on('error', () => undefined).connect();
    const lock = plainLock(
      (key, owner, value) =>
        redis.set(key, owner, { condition: 'NX', expiration: { type: 'PX', value } }),
      (script, key, ...words) => redis.eval(script, { keys: [key], arguments: words }),
    );
    const produce = producer(redis.set.bind(redis), redis.rPush.bind(redis));
    return { ...lock, produce, read: (key) => redis.get(key), close: () => redis.destroy() };
  },
};
