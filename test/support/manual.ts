// Tests read the manual's programs through this file, so that `.ci/all` can run
// the same tests with the last release's programs.
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from './tarballs.ts';

/**
 * The last release's programs that must be changed: the file, a piece of the program, and words of
 * its step in docs/operations/upgrade.md. A release empties this list.
 */
export const UPGRADE_STEPS: readonly (readonly [string, string, string])[] = [];

/** A page or an example, from the tree in LOCKSTEP_MANUAL if it is there and needs no step. */
export function manualPath(path: string): string {
  const other = join(process.env.LOCKSTEP_MANUAL ?? ROOT, path);
  const isUsable = existsSync(other) && !UPGRADE_STEPS.some(([file]) => file === path);
  return isUsable ? other : join(ROOT, path);
}

export const readManual = (path: string): string => readFileSync(manualPath(path), 'utf8');
