import { BodyReader, body, multiError, Op, ZooKeeper } from '../../../../test/support/zookeeper.ts';
import { askZooKeeper, endSession, NODE_EXISTS } from '../requests.ts';
import { Countdown, inSequence, type Noise, times } from './noise.ts';

const [PERSISTENT, EPHEMERAL] = [0, 1];
const NODES_PER_MULTI = 500;
const MULTIS_PER_SESSION = 20;
const WATCHERS = 300;

/** A session of this length pings by itself. */
const openSession = (port: number): Promise<ZooKeeper> => ZooKeeper.open(port, 30_000);

export async function openAt(port: number, path: string): Promise<ZooKeeper> {
  const session = await openSession(port);
  await askZooKeeper(session, Op.create, body.create(path), NODE_EXISTS);
  return session;
}

/** Sends a multi, and rejects if any of its operations fails. */
export async function commit(session: ZooKeeper, multi: Buffer): Promise<void> {
  const error = multiError(new BodyReader((await askZooKeeper(session, Op.multi, multi)).body));
  if (error !== 0) throw new Error(`ZooKeeper error ${error}`);
}

async function createMany(session: ZooKeeper, prefix: string, flags: number): Promise<void> {
  const create = (i: number) => [Op.create, body.create(`${prefix}-${i}`, '', flags)] as const;
  await commit(session, body.multi(...times(NODES_PER_MULTI, create)));
}

const writing =
  (bytes: number): Noise['open'] =>
  async (port, name) => {
    const session = await openAt(port, `/${name}`);
    const request = body.setData(`/${name}`, 'v'.repeat(bytes));
    return {
      send: () => askZooKeeper(session, Op.setData, request),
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
      await inSequence(40_000 / NODES_PER_MULTI, (i) =>
        createMany(session, `/many/${i}`, PERSISTENT),
      );
      session.close();
    },
    async open(port) {
      const session = await openAt(port, '/many');
      return {
        send: () => askZooKeeper(session, Op.getChildren, body.read('/many')),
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
      const watchers = await Promise.all(times(WATCHERS, () => openSession(port)));
      const events = new Countdown();
      for (const one of watchers) {
        one.onEvent = () => {
          one.frames.length = 0;
          events.count();
        };
      }
      const watch = body.addWatch(path, PERSISTENT);
      await Promise.all(watchers.map((one) => askZooKeeper(one, Op.addWatch, watch)));
      const write = () => askZooKeeper(writer, Op.setData, body.setData(path, ''));
      return {
        send: () => Promise.all([events.expect(WATCHERS), write()]),
        close() {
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
          if (session.socket.destroyed) session = await openSession(port);
          if (++sent % (MULTIS_PER_SESSION + 1) !== 0) {
            await createMany(session, `/${name}/${sent}`, EPHEMERAL);
          } else await endSession(session);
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
      send: () => openSession(port).then(endSession),
      close: () => undefined,
    }),
  },
];
