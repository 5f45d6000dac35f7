// `recover` keeps the former identity. Once the recovered cluster has started, the former one must
// not run again: its revision, and so its fencing tokens, are below those issued since.
import { existsSync, readdirSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { LockstepError } from '@lockstep/model';
import { shellWord } from '../client/output.ts';

const BEFORE = 'identity.json.before-';

export const formerIdentityFile = (cluster: string): string => BEFORE + cluster;

const markOf = (path: string, cluster: string): string => join(path, `retired-${cluster}`);

export function refuseRetired(path: string, cluster: string): void {
  const mark = markOf(path, cluster);
  if (!existsSync(mark)) return;
  throw new LockstepError('CLUSTER_RETIRED', cluster, shellWord(resolve(path)), mark);
}

/**
 * Throws CLUSTER_RETIRED, or else retires the directory's former clusters. The caller syncs the
 * directory before the member serves.
 */
export function retireFormerClusters(path: string, cluster: string): void {
  refuseRetired(path, cluster);
  for (const name of readdirSync(path).filter((one) => one.startsWith(BEFORE))) {
    const former = name.slice(BEFORE.length);
    if (former !== cluster && !existsSync(markOf(path, former)))
      writeFileSync(markOf(path, former), '');
  }
}
