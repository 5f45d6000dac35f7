import { RespConnection, respCommand } from '../redis-client.ts';
import { Countdown, inSequence, type Noise, times } from './noise.ts';

const SCRIPT = 'for i = 1, 4000 do redis.call("INCR", KEYS[1]) end';
const SUBSCRIBERS = 300;

const repeating =
  (words: (name: string) => (string | Buffer)[]): Noise['open'] =>
  (port, name) => {
    const connection = new RespConnection(port);
    const command = respCommand(words(name));
    return { send: () => connection.ask(command), close: () => connection.close() };
  };

async function askAll(port: number, commands: readonly string[][]): Promise<void> {
  const connection = new RespConnection(port);
  await inSequence(commands.length, (i) => connection.ask(respCommand(commands[i]!)));
  connection.close();
}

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
    open: repeating((name) => ['SET', name, Buffer.alloc(3_000_000, 'v')]),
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
      const publisher = new RespConnection(port);
      const subscribers = times(SUBSCRIBERS, () => new RespConnection(port));
      const messages = new Countdown();
      for (const one of subscribers) one.onPush = messages.count;
      await Promise.all(subscribers.map((one) => one.ask(respCommand(['SUBSCRIBE', name]))));
      const publish = respCommand(['PUBLISH', name, 'm'.repeat(1000)]);
      return {
        send: () => Promise.all([messages.expect(SUBSCRIBERS), publisher.ask(publish)]),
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
        const connection = new RespConnection(port);
        await connection.ask(respCommand(['AUTH', 'careless', 'password']));
        connection.reset();
      },
      close: () => undefined,
    }),
  },
];
