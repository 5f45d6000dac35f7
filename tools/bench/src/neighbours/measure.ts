import { type ChildProcess, fork } from 'node:child_process';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { etcdApi } from '@lockstep/adapter-etcd';
import type { Protocol } from '../headline/rows.ts';
import type { Side } from '../headline/sides.ts';
import { median } from '../headline/table.ts';
import { call } from './etcd-client.ts';
import { GrpcConnection } from './grpc-connection.ts';
import { CarelessClient, inSequence, type Noise } from './noise.ts';
import type { QuietReport } from './quiet-process.ts';

const SINGLES = 5;
/** A request is far slower until its code is compiled, which would loosen the target for p99. */
const SINGLES_WARM_UP_MS = 2000;
const FINISH_MS_MAX = 60_000;
/** The first client's connections come first in each round, so shares need several rounds. */
const SHARED_REQUESTS_MIN = 60;
const SHARED_ROUNDS_MIN = 5;
const SHARES_EXTRA_MS_MAX = 90_000;

export interface Measurement {
  readonly singleMs: number;
  readonly quiet: readonly QuietReport[];
  readonly elections: number;
  readonly careless: Pick<CarelessClient, 'answered' | 'worstMs' | 'errors' | 'firstError'>;
  readonly hasFinished: boolean;
  /** The requests answered for each of two careless clients. Undefined if not measured. */
  readonly shares: readonly number[] | undefined;
}

export interface Durations {
  /** The quiet client runs alone for this long, while the servers compile their code. */
  readonly warmUpMs: number;
  readonly noiseMs: number;
  readonly sharesMs: number;
}

/** Runs one noise on a new cluster, beside a quiet client of each of `protocols`. */
export async function measure(
  side: Side,
  protocols: readonly Protocol[],
  noise: Noise,
  { warmUpMs, noiseMs, sharesMs }: Durations,
): Promise<Measurement> {
  const portOf = async (protocol: Protocol): Promise<number> =>
    (await side.ports(protocol))[noise.at === 'follower' ? 1 : 0]!;
  const port = await portOf(noise.protocol);
  const words = await Promise.all(protocols.map(async (one) => `${one}=${await portOf(one)}`));
  const child = fork(new URL('./quiet-process.ts', import.meta.url), words);
  try {
    await nextMessage(child);
    const warm = sleep(warmUpMs);
    await noise.prepare?.(port);
    const singleMs = await costliestRequestMs(noise, port);
    const careless = await CarelessClient.open(noise, port);
    await warm;
    const termBefore = await termOf(side);
    child.send('measure');
    careless.start();
    await sleep(noiseMs);
    const hasFinished = await careless.finish(FINISH_MS_MAX);
    child.send('report');
    const quiet = (await nextMessage(child)) as QuietReport[];
    child.kill();
    const elections = (await termOf(side)) - termBefore;
    const shares =
      sharesMs > 0 ? await sharesOf(noise, await portOf(noise.protocol), sharesMs) : undefined;
    return { singleMs, quiet, elections, careless, hasFinished, shares };
  } finally {
    child.kill();
  }
}

export function nextMessage(child: ChildProcess): Promise<unknown> {
  return new Promise((resolve, reject) => {
    child.once('message', resolve);
    child.once('exit', (code) => reject(new Error(`the quiet client exited with ${code}`)));
  });
}

async function costliestRequestMs(noise: Noise, port: number): Promise<number> {
  const requester = await noise.open(port, 'single');
  const costliestMs: number[] = [];
  const warmAtMs = performance.now() + SINGLES_WARM_UP_MS;
  while (costliestMs.length < SINGLES) {
    const isWarm = performance.now() >= warmAtMs;
    let mostMs = 0;
    await inSequence(noise.cycle ?? 1, async () => {
      const sentAtMs = performance.now();
      await requester.send();
      mostMs = Math.max(mostMs, performance.now() - sentAtMs);
    });
    if (isWarm) costliestMs.push(mostMs);
  }
  requester.close();
  return median(costliestMs);
}

async function sharesOf(noise: Noise, port: number, forMs: number): Promise<number[]> {
  const clients = [await CarelessClient.open(noise, port), await CarelessClient.open(noise, port)];
  for (const client of clients) client.start();
  await sleep(forMs);
  const total = () => clients[0]!.answered + clients[1]!.answered;
  const untilMs = performance.now() + SHARES_EXTRA_MS_MAX;
  const wanted = Math.max(SHARED_REQUESTS_MIN, 2 * SHARED_ROUNDS_MIN * (noise.connections ?? 1));
  while (total() < wanted && performance.now() < untilMs) await sleep(100);
  const answered = clients.map((client) => client.answered);
  for (const client of clients) client.close();
  return answered;
}

/** The leader's Raft term, or ZooKeeper's epoch. */
async function termOf(side: Side): Promise<number> {
  if (side.name === 'zookeeper') {
    const socket = connect((await side.ports('zookeeper'))[0]!, '127.0.0.1');
    socket.write('srvr');
    return Number(BigInt(/^Zxid: (\w+)/m.exec(await text(socket))![1]!) >> 32n);
  }
  const connection = new GrpcConnection((await side.ports('etcd'))[0]!);
  const { raftTerm } = await call(connection, etcdApi.MAINTENANCE.status, {});
  connection.close();
  return Number(raftTerm);
}
