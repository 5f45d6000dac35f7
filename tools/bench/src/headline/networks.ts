// What lies between the members of a cluster: nothing, the distance between zones, or TLS.
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import {
  LOCKSTEP,
  LOOPBACK,
  type Network,
  peerPorts,
  ServerGroup,
  waitForPort,
} from '../processes.ts';
import { PROGRAM } from './program.ts';
import type { NetworkName } from './rows.ts';
import { median } from './table.ts';

const ZONES_ROUND_TRIP_MS = 2;
const RELAY_OFFSET = 200;
/** The echo server's port, counted from the first cluster's base. */
const ECHO_OFFSET = 90;
const PROBES = 200;

export interface OpenNetwork extends Network {
  /** A sentence to print below the table. */
  readonly note?: string;
  close(): Promise<void>;
}

/** The times that one byte takes to `port` and back. */
async function roundTripsMs(port: number): Promise<number[]> {
  const socket = connect({ port, host: '127.0.0.1', noDelay: true });
  const times: number[] = [];
  while (times.length < PROBES) {
    const sentAtMs = performance.now();
    socket.write('.');
    await once(socket, 'data');
    times.push(performance.now() - sentAtMs);
  }
  socket.destroy();
  return times;
}

async function describeRelay(echoPort: number): Promise<string> {
  const echo = createServer({ noDelay: true }, (socket) => {
    socket.on('error', () => socket.destroy()).pipe(socket);
  });
  await once(echo.listen(echoPort, '127.0.0.1'), 'listening');
  await waitForPort(echoPort + RELAY_OFFSET);
  const direct = median(await roundTripsMs(echoPort));
  const relayed = (await roundTripsMs(echoPort + RELAY_OFFSET)).sort((a, b) => a - b);
  echo.close();
  const [p50, p99] = [median(relayed), relayed[Math.floor(PROBES * 0.99)]!];
  return (
    `Zones: a round trip through the relay took ${p50.toFixed(2)} ms ` +
    `(p99 ${p99.toFixed(2)} ms), and ${direct.toFixed(2)} ms without it.`
  );
}

/** One relay serves both clusters, so that both get the same delay. */
async function openZones(bases: readonly number[]): Promise<OpenNetwork> {
  const group = new ServerGroup();
  const echoPort = bases[0]! + ECHO_OFFSET;
  const ports = [...bases.flatMap(peerPorts), echoPort];
  const routes = ports.map((port) => `${port + RELAY_OFFSET}=${port}`);
  group.start(PROGRAM, ['relay', String(ZONES_ROUND_TRIP_MS * 1000), ...routes]);
  const note = await describeRelay(echoPort);
  return { note, reach: (port) => port + RELAY_OFFSET, close: () => group.stop() };
}

function openTls(): OpenNetwork {
  const group = new ServerGroup();
  execFileSync(process.execPath, [LOCKSTEP, 'certs', '--dir', group.directory]);
  const file = (name: string): string => join(group.directory, `${name}.pem`);
  const tls = { ca: file('ca'), cert: file('member'), key: file('member-key') };
  return { ...LOOPBACK, tls, close: () => group.stop() };
}

/** `bases` are the first ports of the clusters that will use the network. */
export async function openNetwork(
  name: NetworkName,
  bases: readonly number[],
): Promise<OpenNetwork> {
  if (name === 'zones') return openZones(bases);
  return name === 'tls' ? openTls() : { ...LOOPBACK, close: async () => {} };
}
