// Turns a survivor's directory into a new cluster, after the majority was lost.
//
// The new cluster has a random name, and so an id that no old directory has. The handshake refuses
// every other id, so no old member can join, whatever copy of its directory it starts from.
import { randomUUID } from 'node:crypto';
import { EventEmitter, once } from 'node:events';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { EntryType, type SnapshotMeta } from '@lockstep/raft';
import { decodeBatch } from './batch.ts';
import { type Directory, openDirectory, SNAPSHOT } from './directory.ts';
import { NodeError, wrapped } from './errors.ts';
import { applyAll, chunksOf, restoreFrom } from './machine.ts';
import { configurationOf } from './members.ts';
import { checkAddress, type NodeOptions, type StateMachine, settingsOf } from './options.ts';
import { blocksOf, writeSnapshot } from './snapshot-file.ts';

const PAGE_BYTES = 1024 * 1024;

/**
 * Makes a closed member the only member of a new cluster, at `address`. `options` are those with
 * which it ran. Resolves with the `peers` and `cluster` that all new members must use.
 */
export async function recoverCluster(
  options: NodeOptions<unknown>,
  address: string,
): Promise<{ peers: Record<number, string>; cluster: string }> {
  const old = settingsOf(options);
  const { id, directory: path } = old;
  const changed = { peers: { [id]: checkAddress(address, 'address') }, cluster: randomUUID() };
  const settings = settingsOf({ ...options, ...changed });
  const empty = new NodeError('WRONG_DIRECTORY', `${path} has no data; recover another member`);
  if (!existsSync(join(path, 'identity.json'))) throw empty;
  const events = new EventEmitter().on('error', () => {});
  let directory: Directory | undefined;
  try {
    directory = await openDirectory(old, {
      failed: (error) => events.emit('error', error),
      available: () => events.emit('available'),
      space() {},
    });
    const last = await replay(options, path, directory, () => once(events, 'available'));
    if (last.index === 0) throw empty;
    const meta = { ...last, configuration: configurationOf([id]) };
    const members = [{ id, address, directory: directory.uuid }];
    const header = { cluster: settings.cluster, meta, members };
    await directory.replace(settings, (file) => writeSnapshot(file, header, chunksOf(options)));
    return changed;
  } catch (error) {
    throw wrapped('IO', `cannot recover ${path}`, error);
  } finally {
    await directory?.close();
  }
}

/** Applies the whole log: the lost members may have committed entries without this one knowing. */
async function replay(
  machine: StateMachine<unknown>,
  path: string,
  { log, snapshot }: Directory,
  available: () => Promise<unknown>,
): Promise<Pick<SnapshotMeta, 'index' | 'term'>> {
  let { index, term } = snapshot?.meta ?? { index: 0, term: 0 };
  if (snapshot !== undefined) {
    await restoreFrom(machine, blocksOf(join(path, SNAPSHOT), 1));
    // The member stopped while it installed this snapshot, which replaces its log.
    if (log.term(index) !== term) return { index, term };
  }
  while (index < log.lastIndex()) {
    const entries = log.entries(index + 1, log.lastIndex() + 1, PAGE_BYTES);
    if (entries === 'compacted') throw new Error(`the log lacks entry ${index + 1}`);
    if (entries === 'pending') await available();
    else {
      for (const entry of entries) {
        ({ index, term } = entry);
        const batch = entry.type === EntryType.TermStart ? undefined : decodeBatch(entry.data);
        if (batch?.isChange === false) applyAll(machine, batch.commands, () => `entry ${index}`);
      }
    }
  }
  return { index, term };
}
