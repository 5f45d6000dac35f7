import { readdirSync, readFileSync, statSync } from 'node:fs';
import { loadavg } from 'node:os';
import { join } from 'node:path';
import type { Load } from '../../../interop/soak/clients.ts';
import type { Cluster, Member } from '../../../support/cluster.ts';
import { cpuSeconds, residentMebibytes } from '../../../support/process-figures.ts';

export const MIB = 2 ** 20;

/** Sizes are in MiB. `disk` is the data directory without the lock `history`. */
export type Figures = Awaited<ReturnType<typeof figuresOf>>;

export interface Sample extends Load {
  readonly minute: number;
  readonly members: readonly Figures[];
  readonly backup: number;
  readonly machineLoad: number;
}

export interface Run {
  readonly minutes: number;
  readonly samples: Sample[];
}

function sizeOf(path: string): number {
  const stat = statSync(path, { throwIfNoEntry: false });
  if (!stat?.isDirectory()) return (stat?.size ?? 0) / MIB;
  return readdirSync(path).reduce((sum, name) => sum + sizeOf(join(path, name)), 0);
}

async function figuresOf({ pid, ports, name }: Member, { directory }: Cluster) {
  const signal = AbortSignal.timeout(30_000);
  const text = await (await fetch(`http://127.0.0.1:${ports.admin}/metrics`, { signal })).text();
  const metric = (name: string): number =>
    Number(new RegExp(`^${name}\\S* (.+)`, 'm').exec(text)![1]);
  const history = sizeOf(join(directory, name, 'history'));
  return {
    heap: metric('nodejs_heap_size_used_bytes') / MIB,
    data: metric('lockstep_memory_bytes') / MIB,
    resident: residentMebibytes(pid),
    residentPeak:
      Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))![1]) / 1024,
    descriptors: readdirSync(`/proc/${pid}/fd`).length,
    disk: sizeOf(join(directory, name)) - history,
    history,
    backupBehindSeconds: metric('lockstep_backup_behind_seconds'),
    cpuSeconds: cpuSeconds(pid),
  };
}

export async function measure(cluster: Cluster, backups: string) {
  const members = await Promise.all(cluster.members.map((member) => figuresOf(member, cluster)));
  return { members, backup: sizeOf(backups), machineLoad: loadavg()[0]! };
}
