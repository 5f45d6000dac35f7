import { readdir, readFile, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { logRecords } from './level-log-file.ts';
import { readManifest } from './level-manifest.ts';

/** A batch begins with the sequence number of its first change and the count of its changes. */
const BATCH_HEAD_BYTES = 12;

/**
 * A stored checkpoint may have unsynced batches. After a power loss the older of LevelDB's two logs
 * may then lack its end, and LevelDB would apply the newer log over the hole, for good. This
 * renames the newer log of a closed database instead: the checkpoint is then older but consistent,
 * and the write-ahead log supplies the rest.
 */
export async function dropLogAfterHole(location: string): Promise<void> {
  const logs = (await readdir(location)).filter((name) => /^\d+\.log$/.test(name));
  if (logs.length < 2) return;
  const current = (await readFile(join(location, 'CURRENT'), 'latin1')).trim();
  const { firstLog } = readManifest(await readFile(join(location, current)));
  const numberOf = (name: string): number => Number.parseInt(name, 10);
  const [older, newer] = logs
    .filter((name) => numberOf(name) >= firstLog)
    .sort((a, b) => numberOf(a) - numberOf(b));
  if (older === undefined || newer === undefined) return;
  const [first] = await batchesOf(join(location, newer));
  if (first === undefined) return;
  const last = (await batchesOf(join(location, older))).at(-1);
  if (last?.next === first.sequence) return;
  await rename(join(location, newer), join(location, `${newer}.after-hole`));
}

async function batchesOf(path: string): Promise<{ sequence: number; next: number }[]> {
  return [...logRecords(await readFile(path), true)]
    .filter((batch) => batch.length >= BATCH_HEAD_BYTES)
    .map((batch) => {
      const sequence = Number(batch.readBigUInt64LE(0));
      return { sequence, next: sequence + batch.readUInt32LE(8) };
    });
}
