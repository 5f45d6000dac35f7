import { renameSync, rmSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { BoltReader, etcdContents } from '@lockstep/adapter-etcd';
import { type Cipher, HeldBytes } from '@lockstep/backup';
import type { CheckpointSnapshot } from '@lockstep/model';
import { formatBytes, printable } from '@lockstep/model';
import { readBackup } from '@lockstep/replica';
import { createStateMachine, type StateMachine } from '@lockstep/state-machine';
import { syncName } from '@lockstep/storage';
import { ADAPTERS, EXTENSIONS } from '../../adapters/registry.ts';
import { askStatus, chooseMember, openAny, pathWith } from '../../client/admin-client.ts';
import { onInterrupt } from '../../client/interrupt.ts';
import { printJson } from '../../client/output.ts';
import { Progress } from '../../client/progress.ts';
import { unlessStalled, unwatched } from '../../client/stall-limit.ts';
import { readPublicKeys } from './keys.ts';
import { SnapshotFile } from './snapshot-file.ts';

interface Contents {
  readonly format: 'lockstep' | 'etcd';
  readonly revision: number;
  /** Live keys or nodes by protocol. */
  readonly keys: Readonly<Record<string, number>>;
  readonly sizeBytes: number;
  /** The protocols that an etcd snapshot from Lockstep has left out. */
  readonly lacks?: readonly string[];
}

/** A member waits for a read index and writes its checkpoint before it answers. */
const START_MS_MAX = 120_000;
const SYNC_BYTES = 16 * 1024 * 1024;

/** `lockstep snapshot save`. Prefers a member that has a quorum. */
export async function saveSnapshot(
  addresses: readonly string[],
  path: string,
  json = false,
  reason?: string,
  publicKeys?: readonly string[],
): Promise<void> {
  const encrypt = publicKeys && (await readPublicKeys(publicKeys));
  const part = `${path}.part`;
  const removePart = (): void => rmSync(part, { force: true });
  const dismiss = onInterrupt(removePart);
  try {
    const plain = await download(addresses, part, reason, encrypt);
    const contents = readContents(part, new SnapshotFile(part, plain));
    // A Ctrl-C during the verification is handled here, before the file gets its name.
    const file = await open(part, 'r');
    await file.sync().finally(() => file.close());
    renameSync(part, path);
    syncName(path);
    if (json) printJson({ file: path, ...contents, ...(encrypt && { encrypted: true }) });
    else
      console.log(
        printable(`saved to ${path}${encrypt ? ', encrypted' : ''}: ${describe(contents)}`),
      );
  } finally {
    removePart();
    dismiss();
  }
}

/** With `encrypt`, no plain byte reaches the disk, so they are returned for the verification. */
async function download(
  addresses: readonly string[],
  path: string,
  reason: string | undefined,
  encrypt: Cipher | undefined,
): Promise<HeldBytes | undefined> {
  const { address, quorum } = await unwatched(chooseMember(addresses));
  // The size is not known in advance; the size of the live data is close to it.
  const total = (await unwatched(askStatus([address])).catch(() => undefined))?.self.liveBytes;
  const { response: body } = await unwatched(
    openAny([address], pathWith('/snapshot', { reason }), START_MS_MAX),
  );
  if (!quorum) console.error('lockstep: no quorum; the snapshot may lack the latest writes');
  const progress = new Progress('Saving', { unit: 'bytes', total });
  const plain = encrypt && new HeldBytes();
  async function* received(): AsyncGenerator<Uint8Array> {
    const chunks = body[Symbol.asyncIterator]();
    const cause = `${address} stopped sending the snapshot; try another member`;
    for (;;) {
      const { done, value: chunk } = await unwatched(unlessStalled(chunks.next(), cause));
      if (done) return;
      progress.add(chunk.length);
      plain?.add(chunk);
      yield chunk;
    }
  }
  try {
    await writeInSteps(path, encrypt?.(received()) ?? received());
    return plain;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ECONNRESET') throw error;
    throw new Error(`${address} closed the connection before the snapshot was complete; try again`);
  } finally {
    body.destroy();
    progress.finish();
  }
}

/** One sync of a whole snapshot to a slow mount would look like a stall. */
async function writeInSteps(path: string, chunks: AsyncIterable<Uint8Array>): Promise<void> {
  const file = await open(path, 'w', 0o600);
  try {
    let unsynced = 0;
    for await (const chunk of chunks) {
      await file.appendFile(chunk);
      unsynced += chunk.length;
      if (unsynced < SYNC_BYTES) continue;
      await file.datasync();
      unsynced = 0;
    }
  } finally {
    await file.close();
  }
}

/** `lockstep snapshot status`. Reads and verifies a whole Lockstep or etcd snapshot. */
export async function printSnapshot(path: string, json: boolean, keyFile?: string): Promise<void> {
  const contents = readContents(path, await SnapshotFile.open(path, keyFile));
  console.log(json ? JSON.stringify(contents) : describe(contents));
}

function describe({ format, revision, keys, sizeBytes }: Contents): string {
  const counts = Object.entries(keys).map(([protocol, count]) => `${protocol} ${count}`);
  const size = formatBytes(sizeBytes);
  return `snapshot of ${format} at revision ${revision}, ${size}; keys: ${counts.join(', ')}`;
}

function readContents(path: string, file: SnapshotFile): Contents {
  const { sizeBytes } = file;
  const progress = new Progress('Verifying', { unit: 'bytes', total: sizeBytes });
  try {
    if (!file.isOwn && file.hasHash && !file.fitsHash)
      throw new Error(`${path} is damaged: its hash does not match`);
    const read = file.stateIn(file.readWith(progress));
    if (read === undefined) {
      const { revision, keys } = etcdContents(new BoltReader(file.read));
      return {
        format: 'etcd',
        revision,
        keys: { etcd: keys },
        sizeBytes,
        ...file.reportLacking(path),
      };
    }
    const state = loadState(readBackup(read));
    const keys = ADAPTERS.map(({ adapter }): [string, number] => [
      adapter.extension.name,
      (adapter.keys ?? []).reduce((sum, { keyspace }) => sum + state.size(keyspace), 0),
    ]);
    return {
      format: file.isOwn ? 'lockstep' : 'etcd',
      revision: state.revision,
      keys: Object.fromEntries(keys),
      sizeBytes,
    };
  } finally {
    progress.finish();
    file.close();
  }
}

function loadState(records: CheckpointSnapshot): StateMachine {
  const state = createStateMachine({
    extensions: EXTENSIONS,
    image: { set: () => {} },
    bootstrap: { clusterId: 0n, members: [], options: {} },
  });
  let isLast = false;
  while (!isLast) {
    records.next(0, (_error, page) => {
      isLast = page.length === 0;
      // A one-byte key holds the checkpoint's position and is not a record of the state.
      for (const { key, value } of page) if (key.length > 1) state.load(key, value);
    });
  }
  state.loaded();
  return state;
}
