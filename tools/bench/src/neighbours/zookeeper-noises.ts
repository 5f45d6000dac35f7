import { answered, ZooKeeperConnection } from '../zookeeper-client.ts';
import { Countdown, inSequence, type Noise, times } from './noise.ts';

const NOTHING = Buffer.alloc(0);
const NODES_PER_MULTI = 500;
const MULTIS_PER_SESSION = 20;
const WATCHERS = 300;

async function openAt(port: number, path: string): Promise<ZooKeeperConnection> {
  const session = new ZooKeeperConnection(port);
  session.batches = true;
  await answered((done) => session.create(path, NOTHING, done));
  return session;
}

function createMany(session: ZooKeeperConnection, prefix: string, isEphemeral: boolean) {
  const paths = times(NODES_PER_MULTI, (i) => `${prefix}-${i}`);
  return answered((done) => session.createAll(paths, isEphemeral, done));
}

const writing =
  (bytes: number): Noise['open'] =>
  async (port, name) => {
    const session = await openAt(port, `/${name}`);
    const value = Buffer.alloc(bytes, 'v');
    return {
      send: () => answered((done) => session.setData(`/${name}`, value, done)),
      close: () => session.close(),
    };
  };

export const ZOOKEEPER_NOISES: readonly Noise[] = [
  {
    id: 'zookeeper-writes',
    protocol: 'zookeeper',
    title: 'pipelines 5,000 small writes',
    depth: 5000,
    open: writing(10),
  },
  {
    id: 'zookeeper-values',
    protocol: 'zookeeper',
    title: 'pipelines 20 writes of 1 MB',
    depth: 20,
    open: writing(1_000_000),
  },
  {
    id: 'zookeeper-children',
    protocol: 'zookeeper',
    title: 'pipelines 20 listings of 40,000 children, on four connections',
    connections: 4,
    depth: 20,
    async prepare(port) {
      const session = await openAt(port, '/many');
      await inSequence(40_000 / NODES_PER_MULTI, (i) => createMany(session, `/many/${i}`, false));
      session.close();
    },
    async open(port) {
      const session = await openAt(port, '/many');
      return {
        send: () => answered((done) => session.getChildren('/many', done)),
        close: () => session.close(),
      };
    },
  },
  {
    id: 'zookeeper-watches',
    protocol: 'zookeeper',
    title: `writes a node that ${WATCHERS} sessions watch, in a loop`,
    async open(port, name) {
      const path = `/${name}`;
      const writer = await openAt(port, path);
      const watchers = times(WATCHERS, () => new ZooKeeperConnection(port));
      const events = new Countdown();
      for (const one of watchers) one.onEvent = events.count;
      await Promise.all(watchers.map((one) => answered((done) => one.addWatch(path, done))));
      // Events do not keep a session alive.
      const pings = setInterval(() => {
        for (const one of watchers) one.ping(() => undefined);
      }, 5000);
      const write = () => answered((done) => writer.setData(path, NOTHING, done));
      return {
        send: () => Promise.all([events.expect(WATCHERS), write()]),
        close() {
          clearInterval(pings);
          for (const one of [writer, ...watchers]) one.close();
        },
      };
    },
  },
  {
    id: 'zookeeper-ephemerals',
    protocol: 'zookeeper',
    title: 'creates 10,000 ephemeral nodes and closes their session, in a loop',
    cycle: MULTIS_PER_SESSION + 1,
    async open(port, name) {
      let session = await openAt(port, `/${name}`);
      let sent = 0;
      return {
        async send() {
          if (++sent % (MULTIS_PER_SESSION + 1) !== 0) {
            await createMany(session, `/${name}/${sent}`, true);
            return;
          }
          await answered((done) => session.end(done));
          session = new ZooKeeperConnection(port);
        },
        close: () => session.close(),
      };
    },
  },
  {
    id: 'zookeeper-sessions',
    protocol: 'zookeeper',
    title: 'opens and closes sessions, 100 at a time',
    connections: 100,
    open: (port) => ({
      send: () => answered((done) => new ZooKeeperConnection(port).end(done)),
      close: () => undefined,
    }),
  },
];
