import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { liveTables } from './level-manifest.ts';
import { isTableWhole } from './level-table.ts';

/**
 * The first damaged table of a closed database, if any. Holds one file in memory at a time, usually
 * 2 MiB. LevelDB reports other faults itself when it opens.
 */
export async function damagedTable(location: string): Promise<string | undefined> {
  const current = (await readFile(join(location, 'CURRENT'), 'latin1')).trim();
  const live = await readFile(join(location, current)).then(liveTables);
  for (const name of (await readdir(location)).sort()) {
    const number = /^(\d+)\.(ldb|sst)$/.exec(name)?.[1];
    if (number === undefined || !live.has(Number(number))) continue;
    if (!isWhole(await readFile(join(location, name)))) return name;
  }
  return undefined;
}

/** Parsing a damaged table can throw. */
function isWhole(table: Buffer): boolean {
  try {
    return isTableWhole(table);
  } catch {
    return false;
  }
}
