import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** A new directory that `hook` removes: pass `afterAll` or `onTestFinished`. */
export function temporaryDirectory(hook: (remove: () => void) => void, prefix: string): string {
  const directory = mkdtempSync(join(tmpdir(), prefix));
  hook(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}
