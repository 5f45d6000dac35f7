// What the processes of a cluster use, as Linux counts it.
import { readdirSync, readFileSync } from 'node:fs';
import { cpuMs, pidsOf, type Side } from '../sides.ts';

function field(file: string, name: string): number {
  return Number(new RegExp(`^${name}:\\s*(\\d+)`, 'm').exec(readFileSync(file, 'utf8'))?.[1]);
}

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);

function wakeUpsOf(pid: number): number {
  const threads = readdirSync(`/proc/${pid}/task`);
  return sum(
    threads.map((id) => field(`/proc/${pid}/task/${id}/status`, 'voluntary_ctxt_switches')),
  );
}

function totalsOf(side: Side) {
  return {
    atMs: performance.now(),
    cpuMs: cpuMs(side),
    wakeUps: sum(pidsOf(side).map(wakeUpsOf)),
    bytes: sum(pidsOf(side).map((pid) => field(`/proc/${pid}/io`, 'write_bytes'))),
  };
}

/** Of all members together. */
export interface Usage {
  /** Of one core. */
  readonly cpuPercent: number;
  readonly wakeUpsPerSecond: number;
  readonly kibPerSecond: number;
}

export async function usageDuring(side: Side, work: () => Promise<unknown>): Promise<Usage> {
  const before = totalsOf(side);
  await work();
  const after = totalsOf(side);
  const seconds = (after.atMs - before.atMs) / 1000;
  return {
    cpuPercent: (after.cpuMs - before.cpuMs) / 10 / seconds,
    wakeUpsPerSecond: (after.wakeUps - before.wakeUps) / seconds,
    kibPerSecond: (after.bytes - before.bytes) / 1024 / seconds,
  };
}

/** The mean of the members. */
export function residentMib(side: Side): number {
  const pids = pidsOf(side);
  return sum(pids.map((pid) => field(`/proc/${pid}/status`, 'VmRSS'))) / 1024 / pids.length;
}
