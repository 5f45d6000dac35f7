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
/** Waking the relay takes time, which is taken off its delay. A busy machine would overstate it. */
const CORRECTION_MS_MAX = 0.4;
const RELAY_OFFSET = 200;
/** The echo server's port, counted from the first cluster's base. */
const ECHO_OFFSET = 90;
const PROBES = 200;

export interface OpenNetwork extends Network {
  /** What was measured about it, to print below the table. */
  readonly note?: string;
  close(): Promise<void>;
}

/** The times that one byte takes to `port` and back, shortest first. */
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
  return times.sort((a, b) => a - b);
}

/** One relay serves both clusters, so that both get the same delay. */
async function openZones(bases: readonly number[]): Promise<OpenNetwork> {
  const group = new ServerGroup();
  const reach = (port: number): number => port + RELAY_OFFSET;
  const echoPort = bases[0]! + ECHO_OFFSET;
  const routes = [...bases.flatMap(peerPorts), echoPort].map((port) => `${reach(port)}=${port}`);
  const echo = createServer({ noDelay: true }, (socket) => {
    socket.on('error', () => socket.destroy()).pipe(socket);
  });
  await once(echo.listen(echoPort, '127.0.0.1'), 'listening');
  const directMs = median(await roundTripsMs(echoPort));
  /** Starts the relay anew, and returns what it adds to each probe. */
  const addedMs = async (delayMs: number): Promise<number[]> => {
    await group.halt();
    group.start(PROGRAM, ['relay', String(Math.round(delayMs * 1000)), ...routes]);
    await waitForPort(reach(echoPort));
    return (await roundTripsMs(reach(echoPort))).map((ms) => ms - directMs);
  };
  const excessMs = median(await addedMs(ZONES_ROUND_TRIP_MS)) - ZONES_ROUND_TRIP_MS;
  const added = await addedMs(ZONES_ROUND_TRIP_MS - Math.min(excessMs, CORRECTION_MS_MAX));
  echo.close();
  const [p50, p99] = [median(added), added[Math.floor(PROBES * 0.99)]!].map((ms) => ms.toFixed(2));
  const note = `the relay added a median of ${p50} ms to a round trip; p99 ${p99} ms.`;
  return { note, reach, close: () => group.stop() };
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
