import { createHash } from 'node:crypto';
import { closeSync, createReadStream, fstatSync, openSync, readSync, statSync } from 'node:fs';
import { BoltReader, etcdAdapter, isWrittenByEtcd } from '@lockstep/adapter-etcd';
import { AGE_HEAD, DecryptionError, HeldBytes, isEncrypted } from '@lockstep/backup';
import { printable } from '@lockstep/model';
import { BACKUP_HEAD } from '@lockstep/replica';
import { ADAPTERS } from '../../adapters/registry.ts';
import type { Progress } from '../../client/progress.ts';
import { plainWarnings, readKeyFile } from './keys.ts';

const HASH_BYTES = 32;
/** An etcd snapshot is a whole number of sectors, followed by a hash. */
const SECTOR_BYTES = 512;
const ZOOKEEPER_FILE = /\b(snapshot|log)\.[0-9a-f]+(\.gz|\.snappy)?$/;
const PIECE_BYTES = 1024 * 1024;

type Content = Pick<HeldBytes, 'sizeBytes' | 'read' | 'close'>;

export function checkExists(path: string): void {
  try {
    statSync(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    throw new Error(`${path} does not exist; check the path`);
  }
}

export function openContent(path: string): Content {
  const file = openSync(path, 'r');
  const sizeBytes = fstatSync(file).size;
  return {
    sizeBytes,
    read(offset, length) {
      const bytes = Buffer.allocUnsafe(Math.max(0, Math.min(length, sizeBytes - offset)));
      let at = 0;
      while (at < bytes.length) {
        const count = readSync(file, bytes, at, bytes.length - at, offset + at);
        if (count === 0) break;
        at += count;
      }
      return bytes.subarray(0, at);
    },
    close: () => closeSync(file),
  };
}

async function decrypted(path: string, keyFile: string | undefined): Promise<Content> {
  const decrypt = await readKeyFile(keyFile);
  if (decrypt === undefined) {
    throw new Error(`${path} is encrypted; pass --decrypt-with and the file of its secret key`);
  }
  return HeldBytes.of(decrypt(createReadStream(path))).catch((error: unknown) => {
    if (!(error instanceof DecryptionError)) throw error;
    if (error.fault === 'damaged') throw new Error(`${path} is damaged: ${error.message}`);
    throw new Error(`${path} is encrypted to another key; --decrypt-with names the wrong key`);
  });
}

/** A Lockstep or etcd snapshot, open for random access. */
export class SnapshotFile {
  /** Bytes at `offset`, fewer at the end of the file. */
  readonly read: Content['read'];
  readonly close: () => void;
  readonly sizeBytes: number;
  /** Whether it was saved by `lockstep snapshot save`. Otherwise it has etcd's format. */
  readonly isOwn: boolean;

  /** An encrypted file is decrypted into memory. */
  static async open(path: string, keyFile?: string): Promise<SnapshotFile> {
    checkExists(path);
    const content = openContent(path);
    if (!isEncrypted(content.read(0, AGE_HEAD.length))) {
      if (keyFile !== undefined) console.error(printable(`Warning: ${plainWarnings([path])}.`));
      return new SnapshotFile(path, content);
    }
    content.close();
    return new SnapshotFile(path, await decrypted(path, keyFile));
  }

  constructor(path: string, content: Content = openContent(path)) {
    this.read = content.read;
    this.close = () => content.close();
    this.sizeBytes = content.sizeBytes;
    this.isOwn = this.read(0, BACKUP_HEAD.length).equals(BACKUP_HEAD);
    // The caller verifies an etcd file's hash, and so reports damage instead of a wrong format.
    if (this.isOwn || this.hasHash) return;
    try {
      new BoltReader(this.read);
    } catch {
      this.close();
      const advice = ZOOKEEPER_FILE.test(path) ? '; for ZooKeeper, name its dataDir instead' : '';
      throw new Error(`${path} is not a Lockstep or etcd snapshot${advice}`);
    }
  }

  /** `read`, which also reports the bytes to `progress`. */
  readWith(progress: Progress): SnapshotFile['read'] {
    return (offset, length) => {
      const bytes = this.read(offset, length);
      progress.add(bytes.length);
      return bytes;
    };
  }

  /** Reads the Lockstep snapshot: the file itself, or what follows an etcd file's pages. */
  stateIn(read = this.read): SnapshotFile['read'] | undefined {
    if (this.isOwn) return read;
    // After its pages, the `db` of a restored etcd can have the remains of an outdated state.
    if (!this.hasHash) return undefined;
    const start = new BoltReader(this.read).endOffset;
    if (!this.read(start, BACKUP_HEAD.length).equals(BACKUP_HEAD)) return undefined;
    return (offset, length) => read(start + offset, length);
  }

  /**
   * Returns the protocols whose data the cluster may have had, but the file has not. If there are
   * any, it warns, or throws unless `isAllowed`.
   */
  reportLacking(path: string, isAllowed = true): { lacks?: string[] } {
    if (this.stateIn() !== undefined || isWrittenByEtcd(new BoltReader(this.read))) return {};
    const lacks = ADAPTERS.map(({ adapter }) => adapter.name).filter(
      (name) => name !== etcdAdapter.name,
    );
    const gap =
      `${path} lacks the data of ${lacks.join(', ')}, and the cluster's options and bridges. ` +
      'Its caller could not read all protocols, or it is from Lockstep 0.10.0 or earlier.';
    if (!isAllowed) {
      throw new Error(`${gap} Restore another backup, or pass --allow-incomplete to do without.`);
    }
    console.error(printable(`Warning: ${gap} If you use those, restore another backup.`));
    return { lacks };
  }

  /** Whether an etcd file has a hash: a copy of a data directory's `db` has none. */
  get hasHash(): boolean {
    return this.sizeBytes % SECTOR_BYTES === HASH_BYTES;
  }

  /** Whether an etcd file matches its hash. */
  get fitsHash(): boolean {
    const end = this.sizeBytes - HASH_BYTES;
    return this.#digest(end).equals(this.read(end, HASH_BYTES));
  }

  get fingerprint(): string {
    return this.#digest(this.sizeBytes).toString('hex');
  }

  #digest(end: number): Buffer {
    const hash = createHash('sha256');
    for (let at = 0; at < end; at += PIECE_BYTES) {
      hash.update(this.read(at, Math.min(PIECE_BYTES, end - at)));
    }
    return hash.digest();
  }
}
