// @module-tag release

// Many blocking queries at one member, each on its own connection: 10,000 in the long run.
import { connect, type Socket } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { ConsulCluster } from '../interop/consul/servers.ts';
import { residentMebibytes } from '../support/process-figures.ts';
import { rounds } from '../support/rounds.ts';
import { until } from '../support/until.ts';

const QUERIES = rounds(1000, 10_000);
/** Fewer than the listen backlog. */
const OPENED_AT_ONCE = 250;
const GROUP = 100;
const KIBIBYTES_PER_QUERY_MAX = 32;
/** What the heap of a new member may grow by anyway. */
const BASE_MEBIBYTES = 32;

/** Every tenth query reads the prefix of its group, and the others a key of their own. */
const readOf = (id: number): string =>
  `${Math.floor(id / GROUP)}/${id % 10 === 0 ? '?recurse&' : `${id}?`}`;

it(`a write wakes only those of ${QUERIES} blocking queries that it concerns`, async () => {
  const ours = await ConsulCluster.start(1);
  const sockets: Socket[] = [];
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
    return ours.stop();
  });
  const { pid, ports } = ours.cluster.members[0]!;
  const kv = (method: string, path: string) =>
    fetch(`http://${ours.address}/v1/kv/${path}`, { method });
  const untilOpen = (count: number) => {
    const line = `lockstep_watches{protocol="consul"} ${count}\n`;
    const metrics = async () => (await fetch(`http://127.0.0.1:${ports.admin}/metrics`)).text();
    return until(
      async () => (await metrics()).includes(line),
      60_000,
      () => line,
    );
  };
  // A write of another key would end the query of an empty prefix, as in Consul.
  for (let group = 0; group < QUERIES / GROUP; group++)
    await kv('PUT', `${group}/${group * GROUP + 1}`);
  await kv('PUT', 'other');
  const index = (await kv('GET', 'other')).headers.get('x-consul-index');

  const before = residentMebibytes(pid);
  const statuses = new Map<number, string>();
  for (let id = 0; id < QUERIES; id++) {
    const socket = connect(Number(ours.address.split(':')[1]), '127.0.0.1');
    socket.write(
      `GET /v1/kv/${readOf(id)}index=${index}&wait=10m HTTP/1.1\r\nHost: localhost\r\n\r\n`,
    );
    socket.once('data', (bytes) => statuses.set(id, bytes.toString('latin1', 9, 12)));
    sockets.push(socket);
    if (sockets.length % OPENED_AT_ONCE === 0) await untilOpen(sockets.length);
  }
  const grown = residentMebibytes(pid) - before;
  console.log(`${QUERIES} open queries take ${grown.toFixed(0)} MiB`);
  expect(grown).toBeLessThan(BASE_MEBIBYTES + (QUERIES * KIBIBYTES_PER_QUERY_MAX) / 1024);

  await kv('PUT', 'other?flags=1');
  await kv('PUT', '7/705');
  await kv('DELETE', '3/301');
  const ofGroup = (first: number, status: string) =>
    Array.from({ length: GROUP / 10 }, (_, i) => [first + 10 * i, status] as const);
  const woken = new Map([
    ...ofGroup(700, '200'),
    [705, '200'],
    ...ofGroup(300, '404'),
    [301, '404'],
  ]);
  await until(() => statuses.size >= woken.size, 60_000);
  await untilOpen(QUERIES - woken.size);
  expect(statuses).toEqual(woken);

  for (const socket of sockets) socket.destroy();
  await untilOpen(0);
});
