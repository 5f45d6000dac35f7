// Where the admin port reads jobs and groups. The etcd adapter has their keys and their clock.
import {
  type Folder,
  folderOf,
  type Keys,
  type Kind,
  kindOf,
  type Now,
  nameOf,
  type WorkIndex,
} from '@lockstep/controller';
import type { ByteString } from '@lockstep/model';
import type { KeyStore, Replica } from '@lockstep/replica';

/** A snapshot replaces the index and the keys, so ask for them again after each yield. */
export interface WorkSource {
  readonly replica: Replica;
  readonly store: KeyStore;
  index(): WorkIndex;
  keys(): Keys;
  /** The time that the members agree on, or else this member's own. */
  now(): Now;
}

/** In the order of the names. */
export function foldersOf(
  source: WorkSource,
  kind: Kind,
  isWanted: (folder: Folder) => boolean = () => true,
): Folder[] {
  const names: ByteString[] = [];
  for (const folder of source.index().folders()) {
    if (kindOf(folder) === kind && isWanted(folder)) names.push(nameOf(folder));
  }
  return names.sort().map((name) => folderOf(kind, name));
}

/** Calls `read` again only after one of the folder's keys has changed. */
export function cached<T>(
  read: (keys: Keys, folder: Folder) => T | undefined,
): (source: WorkSource, folder: Folder) => T | undefined {
  const known = new WeakMap<object, T | undefined>();
  return (source, folder) => {
    const version = source.index().versionOf(folder);
    return version && known.getOrInsertComputed(version, () => read(source.keys(), folder));
  };
}
