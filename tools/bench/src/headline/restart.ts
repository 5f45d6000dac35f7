// One server of each side holds the same keys. They restart in turns, and only one runs at a time.

import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { BASELINES, type Process, type Side, startLockstep } from '../sides.ts';
import { PROGRAM } from './program.ts';
import type { RestartRow } from './rows.ts';
import type { Cost } from './table.ts';

/** Memory is read this long after the last key was served. */
const SETTLE_MS = 1000;

export interface RestartOptions {
  readonly keys: number;
  readonly restarts: number;
  readonly nodeArgs: readonly string[];
  readonly flags: readonly string[];
  /** Another build's main.js, which replaces every baseline. */
  readonly against: string | undefined;
  readonly againstFlags: readonly string[];
}

interface Filled {
  readonly server: Process;
  /** The arguments of the Go program: the protocol, the number of keys and the address. */
  readonly data: readonly string[];
}

interface Restart {
  readonly seconds: number;
  readonly residentMiB: number;
}

/** NaN on systems other than Linux. */
function residentMiB(pid: number | undefined): number {
  if (process.platform !== 'linux') return Number.NaN;
  return Number(/VmRSS:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) / 1024;
}

async function fill(side: Side, protocol: RestartRow['protocol'], keys: number): Promise<Filled> {
  const data = [protocol, String(keys), `127.0.0.1:${await side.ports(protocol)}`];
  const server = side.processes[0]!;
  await promisify(execFile)(PROGRAM, ['fill', ...data]);
  await server.halt('SIGTERM');
  // The first restart replays a log whose length depends on the batches of the fill, so it does
  // not count.
  await restart({ server, data });
  return { server, data };
}

async function restart({ server, data }: Filled): Promise<Restart> {
  const reader = spawn(PROGRAM, ['await', ...data], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const served = once(reader.stdout, 'data').then(() => performance.now());
  const exited = once(reader, 'close');
  const startedAtMs = performance.now();
  server.start();
  const [code] = await exited;
  if (code !== 0) throw new Error(`the server at ${data.at(-1)} did not serve its last key`);
  const seconds = ((await served) - startedAtMs) / 1000;
  await sleep(SETTLE_MS);
  const result = { seconds, residentMiB: residentMiB(server.pid) };
  await server.halt('SIGTERM');
  return result;
}

/** The row's restart time and resident memory. */
export async function measureRestarts(
  { protocol, noun }: RestartRow,
  { keys, restarts, nodeArgs, flags, against, againstFlags }: RestartOptions,
): Promise<Cost[]> {
  const ours = await startLockstep({ members: 1, nodeArgs, flags });
  const other =
    against === undefined
      ? await BASELINES[protocol](1)
      : await startLockstep({ members: 1, main: against, flags: againstFlags });
  const pairs: (readonly [Restart, Restart])[] = [];
  try {
    // Nothing is measured yet, so both sides may run at once.
    const both = await Promise.all([fill(ours, protocol, keys), fill(other, protocol, keys)]);
    while (pairs.length < restarts) pairs.push([await restart(both[0]), await restart(both[1])]);
  } finally {
    await Promise.all([ours.stop(), other.stop()]);
  }
  const cost = (what: string, unit: Cost['unit'], figure: keyof Restart): Cost => ({
    title: `${keys.toLocaleString('en-US')} ${noun}: ${what}`,
    unit,
    pairs: pairs.map((pair) => [pair[0][figure], pair[1][figure]]),
  });
  return [cost('restart time', 's', 'seconds'), cost('resident memory', 'MiB', 'residentMiB')];
}
