// A quiet client of each protocol beside a noise, in a cluster that has compiled no code yet.
import { type ChildProcess, fork } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Protocol } from '../headline/rows.ts';
import { CarelessClient, type Noise } from '../neighbours/noise.ts';
import type { QuietReport } from '../neighbours/quiet-process.ts';
import type { Side } from '../sides.ts';

const PROTOCOLS: readonly Protocol[] = ['etcd', 'zookeeper', 'redis', 'consul'];
const SINGLES = 3;

const portOf = async (side: Side, noise: Noise, protocol = noise.protocol): Promise<number> =>
  (await side.ports(protocol))[noise.at === 'follower' ? 1 : 0]!;

function nextMessage(child: ChildProcess): Promise<unknown> {
  return new Promise((resolve, reject) => {
    child.once('message', resolve);
    child.once('exit', (code) => reject(new Error(`the quiet client exited with ${code}`)));
  });
}

/** The longest of the noise's first requests, which are sent one at a time. */
export async function longestSingleMs(side: Side, noise: Noise): Promise<number> {
  const port = await portOf(side, noise);
  await noise.prepare?.(port);
  const requester = await noise.open(port, 'single');
  let longestMs = 0;
  for (let sent = 0; sent < SINGLES * (noise.cycle ?? 1); sent++) {
    const startMs = performance.now();
    await requester.send();
    longestMs = Math.max(longestMs, performance.now() - startMs);
  }
  requester.close();
  return longestMs;
}

export async function longestWaitMs(side: Side, noise: Noise, noiseMs: number): Promise<number> {
  const port = await portOf(side, noise);
  const words = await Promise.all(
    PROTOCOLS.map(async (one) => `${one}=${await portOf(side, noise, one)}`),
  );
  const child = fork(new URL('../neighbours/quiet-process.ts', import.meta.url), words);
  let careless: CarelessClient | undefined;
  try {
    await nextMessage(child);
    await noise.prepare?.(port);
    careless = await CarelessClient.open(noise, port);
    child.send('measure');
    careless.start();
    await sleep(noiseMs);
    child.send('report');
    const reports = (await nextMessage(child)) as QuietReport[];
    if (careless.firstError !== undefined) throw new Error(careless.firstError);
    const failed = reports.find(({ errors, hasLostLock }) => errors > 0 || hasLostLock);
    if (failed)
      throw new Error(`the quiet ${failed.protocol} client got an error or lost its lock`);
    return Math.max(...reports.map(({ worstMs }) => worstMs));
  } finally {
    careless?.close();
    child.kill();
  }
}
