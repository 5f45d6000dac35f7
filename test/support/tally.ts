// CI reports how many clusters, members and JVMs the tests started. Each start leaves an empty file.
import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** The folder for those files; `.ci/run` and `.ci/all` set it. */
export const TALLY: string | undefined = process.env.TEST_TALLY;

export function tally(kind: 'cluster' | 'member'): void {
  if (TALLY !== undefined) writeFileSync(join(TALLY, `${kind}-${randomUUID()}`), '');
}
