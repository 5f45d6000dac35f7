import { ConsulConnection } from './consul-client.ts';
import { inSequence, type Noise, times } from './noise.ts';

const SETS_PER_TXN = 125;
const QUERIES = 200;

const repeating =
  (request: (name: string) => Parameters<ConsulConnection['ask']>): Noise['open'] =>
  async (port, name) => {
    const connection = new ConsulConnection(port);
    // Connects. Otherwise the first of two clients would have a head start in the accept queue.
    await connection.ask('GET', 'status/leader');
    const words = request(name);
    return { send: () => connection.ask(...words), close: () => connection.close() };
  };

const setMany = (prefix: string): string =>
  JSON.stringify(
    times(SETS_PER_TXN, (i) => ({ KV: { Verb: 'set', Key: `${prefix}/${i}`, Value: 'dg==' } })),
  );

export const CONSUL_NOISES: readonly Noise[] = [
  {
    id: 'consul-writes',
    protocol: 'consul',
    title: `sends transactions of ${SETS_PER_TXN} writes on 200 connections`,
    connections: 200,
    open: repeating((name) => ['PUT', 'txn', setMany(name)]),
  },
  {
    id: 'consul-values',
    protocol: 'consul',
    title: 'writes values of 500 KB on 20 connections',
    connections: 20,
    open: repeating((name) => ['PUT', `kv/${name}`, Buffer.alloc(500_000, 'v')]),
  },
  {
    id: 'consul-recurse',
    protocol: 'consul',
    title: 'reads a prefix of 40,000 keys in a loop, on 20 connections',
    connections: 20,
    async prepare(port) {
      const connection = new ConsulConnection(port);
      await inSequence(40_000 / SETS_PER_TXN / 8, (i) =>
        Promise.all(times(8, (j) => connection.ask('PUT', 'txn', setMany(`many/${i}/${j}`)))),
      );
      connection.close();
    },
    open: repeating(() => ['GET', 'kv/many/?recurse']),
  },
  {
    id: 'consul-watches',
    protocol: 'consul',
    title: `writes in a loop to a prefix of ${SETS_PER_TXN} keys that ${QUERIES} queries wait for`,
    async open(port, name) {
      const connection = new ConsulConnection(port);
      const listing = `kv/${name}/?recurse`;
      await connection.ask('PUT', 'txn', setMany(name));
      let writes = 0;
      return {
        async send() {
          // Reading the index first lets the queries arrive before or after the write.
          const { index } = await connection.ask('GET', listing);
          const queries = times(QUERIES, () => connection.ask('GET', `${listing}&index=${index}`));
          await Promise.all([...queries, connection.ask('PUT', `kv/${name}/0`, `${++writes}`)]);
        },
        close: () => connection.close(),
      };
    },
  },
];
