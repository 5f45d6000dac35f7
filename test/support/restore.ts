import { execFileSync } from 'node:child_process';
import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { Cluster, MAIN, type Member, type Surroundings } from './cluster.ts';

/** What of a member's flags `lockstep snapshot restore` takes too. */
const FORMING = ['--name', '--data-dir', '--initial-cluster', '--advertise-peer'];

/** Each member makes its data directory from the same snapshot. */
export function restoring(snapshot: string, ...more: string[]): Surroundings {
  return {
    prepare({ args }: Member) {
      const flags = args.flatMap((arg, i) => (FORMING.includes(arg) ? [arg, args[i + 1]!] : []));
      execFileSync(process.execPath, [MAIN, 'snapshot', 'restore', snapshot, ...flags, ...more]);
    },
  };
}

export function startRestored(
  count: number,
  snapshot: string,
  ...more: string[]
): Promise<Cluster> {
  return Cluster.start(count, [], restoring(snapshot, ...more));
}

/** Saves the state of a cluster of one. The result takes it back there, on the same ports. */
export async function savePoint(
  cluster: Cluster,
  way: 'restore' | 'recover',
): Promise<() => Promise<void>> {
  const member = cluster.members[0]!;
  const data = join(cluster.directory, member.name);
  const saved = join(cluster.directory, `saved-${member.pid}`);
  const lockstep = (...args: string[]): unknown => execFileSync(process.execPath, [MAIN, ...args]);
  const whileStopped = async (work: () => void): Promise<void> => {
    await member.stop('SIGTERM');
    work();
    member.start();
    await cluster.allHealthy();
  };
  // A copy of the directory is like a survivor that received nothing more.
  if (way === 'recover') await whileStopped(() => cpSync(data, saved, { recursive: true }));
  else lockstep('snapshot', 'save', saved, '--admin', `127.0.0.1:${member.ports.admin}`);
  return () =>
    whileStopped(() => {
      rmSync(data, { recursive: true });
      if (way === 'restore') return restoring(saved).prepare!(member);
      cpSync(saved, data, { recursive: true });
      lockstep('recover', '--data-dir', data, '--yes');
    });
}
