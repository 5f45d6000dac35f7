// Producers with default settings. ../../redis-producers.test.ts describes the calls.
import { Redis } from 'ioredis';
import { createClient } from 'redis';

const producer = (set, push) => ({
  async produce(queue, jobs, bytes) {
    const payload = 'x'.repeat(bytes);
    const calls = Array.from({ length: jobs }, (_, n) => [
      set(`${queue}:${n}`, payload),
      push(queue, `${n}`),
    ]);
    return (await Promise.allSettled(calls.flat())).every(({ reason }) => !reason);
  },
});

export const RECIPES = {
  async ioredis(port) {
    const client = new Redis(Number(port), '127.0.0.1').on('error', () => {});
    await client.ping();
    return producer(client.set.bind(client), client.rpush.bind(client));
  },
  async 'node-redis'(port) {
    const client = createClient({ url: `redis://127.0.0.1:${port}` });
    await client.on('error', () => {}).connect();
    return producer(client.set.bind(client), client.rPush.bind(client));
  },
};
