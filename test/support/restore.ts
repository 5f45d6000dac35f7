import { execFileSync } from 'node:child_process';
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
