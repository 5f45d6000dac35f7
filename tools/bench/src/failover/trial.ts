// One failure of a leader, after which the cluster has three working members again.
import { longestGapMs } from '../../../../test/chaos/load.ts';
import { accepts } from '../../../../test/support/launcher.ts';
import { pass, until } from '../../../../test/support/until.ts';
import type { Side } from '../sides.ts';
import { Writer, type WriterProtocol } from './writers.ts';

/** How long writes are watched before the signal, and after they have resumed. */
const WATCHED_MS = 500;
const PATIENCE_MS = 60_000;

export interface Cluster {
  readonly side: Side;
  /** Each gets one client. */
  readonly protocols: readonly [WriterProtocol, ...WriterProtocol[]];
}

export interface Pause {
  readonly protocol: WriterProtocol;
  readonly ms: number;
  /** The longest pause before the signal, which shows the machine's noise. */
  readonly beforeMs: number;
}

/** Only writes that start from now on count: the old leader may have committed earlier ones. */
async function served({ name }: Side, writers: readonly Writer[]): Promise<void> {
  const nowMs = performance.now();
  const waiting = () => writers.find(({ newestStartMs }) => newestStartMs < nowMs);
  const problem = () => `${name} acknowledged no write; last error: ${waiting()?.lastError}`;
  await until(() => !waiting(), PATIENCE_MS, problem);
}

/** Writes through the members at `ports` for a time, once each of them works. */
async function writeThrough({ side, protocols }: Cluster, ports: readonly number[], ms: number) {
  const writers = ports.map((port) => new Writer(protocols[0], port));
  await served(side, writers);
  await pass(ms);
  for (const writer of writers) writer.stop();
}

export async function warmUp(cluster: Cluster): Promise<void> {
  await writeThrough(cluster, await cluster.side.ports(cluster.protocols[0]), 2000);
}

/** `follower` is 0 or 1, and chooses the clients' member. */
export async function runTrial(
  cluster: Cluster,
  signal: NodeJS.Signals,
  follower: number,
): Promise<Pause[]> {
  const { side, protocols } = cluster;
  const ports = await side.ports(protocols[0]);
  const leaderPort = ports[0]!;
  const leader = side.processes[await side.leader()]!;
  const writers = await Promise.all(
    protocols.map(async (each) => new Writer(each, (await side.ports(each))[1 + follower]!)),
  );
  await served(side, writers);
  const startMs = performance.now();
  await pass(WATCHED_MS);
  if ((await side.ports(protocols[0]))[0] !== leaderPort) {
    throw new Error(`the leader of ${side.name} changed before ${signal}; use a quieter machine`);
  }
  const signalMs = performance.now();
  if (signal === 'SIGSTOP') leader.signal(signal);
  else await leader.halt(signal);
  await served(side, writers);
  await pass(WATCHED_MS);
  await served(side, writers);
  const endMs = performance.now();
  for (const writer of writers) writer.stop();

  await leader.halt('SIGKILL');
  leader.start();
  await until(() => accepts(leaderPort), PATIENCE_MS);
  await writeThrough(cluster, [leaderPort], 0);
  return writers.map((writer, index) => ({
    protocol: protocols[index]!,
    ms: longestGapMs(writer, signalMs, endMs),
    beforeMs: longestGapMs(writer, startMs, signalMs),
  }));
}
