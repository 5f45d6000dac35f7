// `lockstep init` puts a permit into each new data directory, so that the first start there needs
// no `lockstep bootstrap`. It expires, because the folder may be copied again after a disk is lost.
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

export const PERMIT_FILE = 'bootstrap-until';
const VALID_MS = 86_400_000;

export const newPermit = (): string => `${new Date(Date.now() + VALID_MS).toJSON()}\n`;

export function hasPermit(directory: string): boolean {
  const path = join(directory, PERMIT_FILE);
  return existsSync(path) && Date.now() < Date.parse(readFileSync(path, 'utf8').trim());
}
