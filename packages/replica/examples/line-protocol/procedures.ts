import { BinaryWriter, type ByteString, type Token, writeCommandHead } from '@lockstep/model';
import type { Extension, KeyspaceDefinition, Procedure } from '@lockstep/state-machine';

/** Lock name → owner. The record itself carries the token and the deadline. */
export const LOCKS: KeyspaceDefinition<ByteString> = {
  id: 0x8000,
  name: 'line/locks',
  history: false,
  ordered: true,
  codec: {
    encode: (writer, owner) => void writer.byteString(owner),
    decode: (reader) => reader.byteString(),
    sizeBytes: (owner) => owner.length,
  },
};

interface Acquire {
  readonly name: ByteString;
  readonly owner: ByteString;
  readonly ttlMs: number;
}

/** Runs on every member, in log order. It reads no clock: `tx.time` comes from the log. */
const acquire: Procedure<Acquire, string> = {
  id: 0x8000,
  version: 1,
  name: 'line.acquire',
  readOnly: false,
  decode: (reader) => ({
    name: reader.byteString(),
    owner: reader.byteString(),
    ttlMs: reader.varint(),
  }),
  run(tx, { name, owner, ttlMs }) {
    const held = tx.get(LOCKS, name);
    if (held !== undefined && held.value !== owner) return `BUSY ${held.value}`;
    if (held === undefined && tx.outOfSpace) return 'ERROR the cluster is out of space';
    // A repeated request can arrive late, so it must not shorten the lease.
    const deadline = Math.max(held?.deadline ?? 0, tx.time + ttlMs);
    return `OK ${tx.put(LOCKS, name, owner, { deadline }).token}`;
  },
};

const release: Procedure<{ readonly name: ByteString; readonly token: Token }, string> = {
  id: 0x8001,
  version: 1,
  name: 'line.release',
  readOnly: false,
  decode: (reader) => ({ name: reader.byteString(), token: reader.varint() }),
  run(tx, { name, token }) {
    if (tx.get(LOCKS, name)?.token !== token) return 'LOST';
    tx.delete(LOCKS, name);
    return 'OK';
  },
};

export const lineExtension: Extension = {
  name: 'line',
  keyspaces: [LOCKS],
  procedures: [acquire, release],
};

export function acquireCommand(name: ByteString, owner: ByteString, ttlMs: number): Uint8Array {
  const writer = writeCommandHead(new BinaryWriter(), acquire.id, acquire.version);
  return writer.byteString(name).byteString(owner).varint(ttlMs).take();
}

export function releaseCommand(name: ByteString, token: Token): Uint8Array {
  const writer = writeCommandHead(new BinaryWriter(), release.id, release.version);
  return writer.byteString(name).varint(token).take();
}
