import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { delimiter, join } from 'node:path';

/** Where `.ci/install-clients` puts what Debian does not have. */
export const TOOLS = process.env.LOCKSTEP_TOOLS ?? join(homedir(), '.cache', 'lockstep-tools');

/** Where a program is on the PATH; undefined when it is not installed. */
export function which(name: string): string | undefined {
  const directories = (process.env.PATH ?? '').split(delimiter).filter((each) => each !== '');
  return directories.map((directory) => join(directory, name)).find((file) => existsSync(file));
}

/** Whether tests with this program run: where it is installed, and in CI, where it has to be. */
export const testsWith = (name: string): boolean =>
  which(name) !== undefined || process.env.CI !== undefined;
