import { encode, RawClient } from '../../../../test/support/redis.ts';
import { askRedis, askRedisAt } from '../requests.ts';
import { Countdown, inSequence, type Noise, times } from './noise.ts';

const SCRIPT = 'for i = 1, 4000 do redis.call("INCR", KEYS[1]) end';
const SUBSCRIBERS = 300;

const repeating =
  (words: (name: string) => string[]): Noise['open'] =>
  async (port, name) => {
    const connection = await RawClient.open(port);
    const command = encode(words(name));
    return { send: () => askRedis(connection, command), close: () => connection.close() };
  };

const askAll = (port: number, commands: readonly string[][]): Promise<void> =>
  inSequence(commands.length, (i) => askRedisAt(port, [commands[i]!]));

const scripts: Noise = {
  id: 'redis-scripts',
  protocol: 'redis',
  title: 'pipelines 1,000 scripts of 4,000 INCRs each',
  depth: 1000,
  open: repeating((name) => ['EVAL', SCRIPT, '1', name]),
};

export const REDIS_NOISES: readonly Noise[] = [
  scripts,
  { ...scripts, id: 'redis-scripts-follower', title: 'the same at a follower', at: 'follower' },
  {
    ...scripts,
    id: 'redis-scripts-connections',
    title: 'sends those scripts on 300 connections, one at a time',
    connections: 300,
    depth: 1,
  },
  {
    id: 'redis-writes',
    protocol: 'redis',
    title: 'pipelines 5,000 small SETs',
    depth: 5000,
    open: repeating((name) => ['SET', name, 'value']),
  },
  {
    id: 'redis-values',
    protocol: 'redis',
    title: 'writes values of 3 MB in a loop',
    open: repeating((name) => ['SET', name, 'v'.repeat(3_000_000)]),
  },
  {
    id: 'redis-keys',
    protocol: 'redis',
    title: 'pipelines 10 KEYS over 40,000 keys, on four connections',
    connections: 4,
    depth: 10,
    prepare: (port) =>
      askAll(
        port,
        times(40, (i) => ['MSET', ...times(1000, (j) => [`many:${i}:${j}`, 'v']).flat()]),
      ),
    open: repeating(() => ['KEYS', 'many:*']),
  },
  {
    id: 'redis-messages',
    protocol: 'redis',
    title: `publishes 1 KB to ${SUBSCRIBERS} subscribers in a loop`,
    async open(port, name) {
      const publisher = await RawClient.open(port);
      const subscribers = await Promise.all(times(SUBSCRIBERS, () => RawClient.open(port)));
      const messages = new Countdown();
      for (const one of subscribers) one.onPush = messages.count;
      await Promise.all(subscribers.map((one) => askRedis(one, ['SUBSCRIBE', name])));
      const publish = encode(['PUBLISH', name, 'm'.repeat(1000)]);
      return {
        send: () => Promise.all([messages.expect(SUBSCRIBERS), askRedis(publisher, publish)]),
        close() {
          for (const one of [publisher, ...subscribers]) one.close();
        },
      };
    },
  },
  {
    id: 'redis-logins',
    protocol: 'redis',
    title: 'connects, logs in and disconnects, 100 at a time',
    connections: 100,
    prepare: (port) => askAll(port, [['ACL', 'SETUSER', 'careless', 'on', '>password', '+ping']]),
    open: (port) => ({
      async send() {
        const connection = await RawClient.open(port);
        await askRedis(connection, ['AUTH', 'careless', 'password']);
        connection.socket.resetAndDestroy();
      },
      close: () => undefined,
    }),
  },
];
