// After a restore into a new directory, the member's settings still name the former one.
import { resolve } from 'node:path';
import { printable } from '@lockstep/model';
import { DataDirectory, type DataIdentity, NodeFileSystem } from '@lockstep/storage';
import { readDirectory } from '../../member/data.ts';
import { whileLocked } from '../../member/locked-directory.ts';
import { isSame } from '../../member/overridden-data.ts';
import { returnToOwner } from '../../member/ownership.ts';
import { recordReplacement } from '../../member/replaced-directory.ts';
import type { ServeSettings } from '../../settings/sources.ts';

/**
 * Marks the former directory as replaced, and says which setting to change. `usual` is what a start
 * would read without --data-dir.
 */
export async function leaveFormerDirectory(
  name: string,
  directory: string,
  usual: ServeSettings,
  say: (text: string) => void,
): Promise<void> {
  const [former, next] = [resolve(usual.settings['data-dir']), resolve(directory)];
  const isConfigured = usual.configPath !== undefined || usual.origins.has('data-dir');
  if (!isConfigured || isSame(former, next)) return;
  const found = await readDirectory(new NodeFileSystem(former));
  // The settings of one member can serve to restore another, with --name.
  if (found instanceof DataDirectory && found.identity.name !== name) return;
  const lines = [`${changeOf(usual, next)}, or a start without --data-dir uses ${former}.`];
  try {
    if (found instanceof DataDirectory)
      lines.push(await markReplaced(former, found.identity, next));
    else if (found.code !== 'ENOENT') throw new Error(found.message);
  } catch (error) {
    lines.push(`Warning: ${former} could not be marked as replaced: ${(error as Error).message}`);
  }
  for (const line of lines) say(printable(line));
}

function changeOf({ origins, configPath }: ServeSettings, directory: string): string {
  const origin = origins.get('data-dir') ?? '';
  if (/^[A-Z]+_DATA_DIR$/.test(origin)) return `Set ${origin} to ${directory}`;
  // ZooKeeper's dataDir also holds `myid`, so it must stay as it is.
  if (configPath === undefined) return `Set LOCKSTEP_DATA_DIR to ${directory}`;
  return `Set \`data-dir: ${directory}\` in ${configPath}`;
}

async function markReplaced(
  former: string,
  identity: DataIdentity,
  restoredInto: string,
): Promise<string> {
  const wasRunning = await whileLocked(former, async () => {}).then(
    () => false,
    () => true,
  );
  recordReplacement(former, identity, { restoredInto, wasRunning });
  returnToOwner(former);
  return wasRunning
    ? 'The old member is still running there. Stop it before you start the restored one.'
    : 'The old member there is marked as replaced, and refuses to start.';
}
