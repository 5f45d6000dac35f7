import { createWriteStream, fsyncSync, openSync, renameSync, rmSync } from 'node:fs';
import { pipeline } from 'node:stream/promises';
import { BoltReader, etcdContents } from '@lockstep/adapter-etcd';
import type { ImageSnapshot } from '@lockstep/model';
import { readBackup } from '@lockstep/replica';
import { createStateMachine, type StateMachine } from '@lockstep/state-machine';
import { EXTENSIONS } from '../adapters/registry.ts';
import { openAny } from '../client/admin-client.ts';
import { SnapshotFile } from './snapshot-file.ts';

/** What a snapshot holds. */
interface Contents {
  /** Which program saved it. */
  readonly format: 'lockstep' | 'etcd';
  readonly revision: number;
  /** Live keys or nodes by door. */
  readonly keys: Readonly<Record<string, number>>;
  readonly sizeBytes: number;
}

/** `lockstep snapshot save`: everything that all doors hold, from the first member that answers. */
export async function saveSnapshot(addresses: readonly string[], path: string): Promise<void> {
  const part = `${path}.part`;
  const body = await openAny(addresses, '/snapshot');
  try {
    await pipeline(body, createWriteStream(part, { mode: 0o600 }));
    const contents = readContents(part);
    const file = openSync(part, 'r');
    fsyncSync(file);
    renameSync(part, path);
    console.log(`saved to ${path}: ${describe(contents)}`);
  } finally {
    rmSync(part, { force: true });
  }
}

/** `lockstep snapshot status`: of ours or etcd's. Reads it whole and verifies it. */
export function printSnapshot(path: string, json: boolean): void {
  const contents = readContents(path);
  console.log(json ? JSON.stringify(contents) : describe(contents));
}

function describe({ format, revision, keys, sizeBytes }: Contents): string {
  const counts = Object.entries(keys).map(([door, count]) => `${door} ${count}`);
  const size = sizeBytes < 100_000 ? `${sizeBytes} bytes` : `${(sizeBytes / 1e6).toFixed(1)} MB`;
  return `snapshot of ${format} at revision ${revision}, ${size}; keys: ${counts.join(', ')}`;
}

function readContents(path: string): Contents {
  const file = new SnapshotFile(path);
  const { sizeBytes } = file;
  try {
    if (!file.isOwn) {
      if (file.hasHash && !file.fitsHash)
        throw new Error(`${path} is damaged: its hash does not match`);
      const { revision, keys } = etcdContents(new BoltReader(file.read));
      return { format: 'etcd', revision, keys: { etcd: keys }, sizeBytes };
    }
    const state = loadState(readBackup(file.read));
    const doors = EXTENSIONS.map(({ name, keyspaces }): [string, number] => [
      name,
      keyspaces.reduce((sum, keyspace) => sum + state.size(keyspace), 0),
    ]);
    return {
      format: 'lockstep',
      revision: state.revision,
      keys: Object.fromEntries(doors),
      sizeBytes,
    };
  } finally {
    file.close();
  }
}

function loadState(records: ImageSnapshot): StateMachine {
  const state = createStateMachine({
    extensions: EXTENSIONS,
    image: { set: () => {} },
    bootstrap: { clusterId: 0n, members: [], options: {} },
  });
  let isLast = false;
  while (!isLast) {
    records.next(0, (_error, page) => {
      isLast = page.length === 0;
      // A key of one byte says where the image stands, and is no record of the state.
      for (const { key, value } of page) if (key.length > 1) state.load(key, value);
    });
  }
  state.loaded();
  return state;
}
