import { type ByteString, type MemberId, toByteString } from '@lockstep/model';
import type { Configuration, Entry, HardState } from '@lockstep/raft';
import { DataDirectory } from '@lockstep/storage';
import type { SimNode } from '../node.ts';
import type { World } from '../world.ts';
import { type Backup, PAGE_BYTES } from './backup.ts';
import { OfflineDisk } from './offline-disk.ts';

/** What `recover` finds on the disk of the one member that is left. */
export interface Survivor {
  readonly member: MemberId;
  readonly checkpoint: Backup;
  readonly entries: readonly Entry[];
  readonly hardState: HardState;
  readonly localUndone: string | undefined;
}

type Page = readonly { key: Uint8Array; value: Uint8Array }[];

export function readSurvivor(world: World, node: SimNode, configuration: Configuration): Survivor {
  const disk = new OfflineDisk(world, node);
  const directory = disk.call<DataDirectory>((done) => DataDirectory.open(disk.files, done));
  const rows = disk.openCheckpoint(directory.checkpoint!, false).snapshot();
  const checkpoint = new Map<ByteString, Uint8Array>();
  const nextPage = (): Page => disk.call((done) => rows.next(PAGE_BYTES, done));
  for (let page = nextPage(); page.length > 0; page = nextPage()) {
    for (const { key, value } of page) checkpoint.set(toByteString(key), value.slice());
  }
  const [log, { firstIndex, lastIndex, hardState }] = disk.openLog(configuration);
  const entries: Entry[] = [];
  while (firstIndex + entries.length <= lastIndex) {
    const more = log.entries(firstIndex + entries.length, lastIndex + 1, PAGE_BYTES);
    if (more === 'compacted') throw new Error('the log of a stopped member was compacted');
    if (more === 'pending') disk.step();
    else entries.push(...more);
  }
  disk.close();
  const { localUndone } = directory.identity;
  return { member: node.id, checkpoint, entries, hardState, localUndone };
}
