import type { Incarnation, MemberId } from './ids.ts';

/**
 * The ports are the deterministic code's only access to the outside. Production implements them
 * with Node, the simulator with virtual time, network and disk. All use callbacks, not promises.
 */

export interface Timer {
  cancel(): void;
}

export interface Clock {
  /** Milliseconds, fractional, never decreasing, arbitrary origin. For durations. */
  monotonicMs(): number;
  /** Milliseconds since 1970, integer, may jump. Data only; nothing is ordered by it. */
  wallMs(): number;
  /** Calls back once, not before `delayMs` have passed. */
  setTimer(delayMs: number, callback: () => void): Timer;
  /**
   * Calls back repeatedly, and once after a stall of any length. A call may move by up to 25 ms to
   * share a wake-up with others, so this is for periodic checks and not for deadlines.
   */
  every?(intervalMs: number, callback: () => void): Timer;
  /** Calls back every few milliseconds from inside long work, during which no timer can fire. */
  whileBusy?(callback: () => void): Timer;
}

export interface Random {
  /** Uniform in 0 … 2^32 − 1. */
  u32(): number;
  fill(bytes: Uint8Array): void;
}

export interface Scheduler {
  /** Runs the callback after the current one has returned, in the order posted. */
  post(callback: () => void): void;
}

/** Frames may be lost, and duplicated or reordered across connections. A connection is FIFO. */
export interface Network {
  /** Starts listening and connecting. Called once. */
  start(handler: NetworkHandler): void;
  /**
   * Replaces the set of members to stay connected to, excluding this one. Connected peers are
   * verified again as at their handshake, since more may be known about them now.
   */
  setPeers(peers: readonly PeerAddress[]): void;
  /**
   * Queues a frame and takes ownership of its bytes. Drops it and returns false if the member is
   * not connected or too much is unsent. `bulk` frames (snapshot chunks) use a second socket, so
   * that they delay nothing else.
   */
  send(to: MemberId, frame: Uint8Array, channel?: 'control' | 'bulk'): boolean;
  /** Bytes queued to that member and not yet handed to the operating system. */
  unsentBytes(to: MemberId, channel?: 'control' | 'bulk'): number;
  /**
   * Closes both sockets of a connection that delivered invalid data, then reconnects. `linkDown`
   * follows, perhaps before this returns. Does nothing if the connection is already down.
   */
  reset(link: LinkInfo, reason: string): void;
  close(done: () => void): void;
}

export interface PeerAddress {
  readonly id: MemberId;
  /** `host:port` of the peer listener. */
  readonly address: string;
}

/** What a handshake proves about the other side. */
export interface LinkInfo {
  readonly member: MemberId;
  readonly incarnation: Incarnation;
  /** The connection's number. It grows with each new connection to that member. */
  readonly link: number;
  /** The newest feature level that the member supports. Left out: unknown. */
  readonly featureLevel?: number;
  /** The level at which the member holds the cluster, if it does. */
  readonly heldLevel?: number | undefined;
  /** The IP address that the member has reported, if its own address is a DNS name. */
  readonly ip?: string | undefined;
}

export interface NetworkHandler {
  linkUp(info: LinkInfo): void;
  linkDown(info: LinkInfo): void;
  /** `frame` is owned by the handler. */
  frame(info: LinkInfo, frame: Uint8Array, channel: 'control' | 'bulk'): void;
  /**
   * More of a slow frame has arrived from that member (`in`), or at that member (`out`). On a slow
   * link one frame can take minutes, and this is the only sign of life meanwhile.
   */
  advanced?(info: LinkInfo, channel: 'control' | 'bulk', direction: 'in' | 'out'): void;
}

/** `code` is the operating system's error code, or `EIO` if there is none. */
export interface FileError {
  readonly code: 'ENOENT' | 'EEXIST' | 'ENOSPC' | 'EIO' | string;
  readonly message: string;
}

export type Done = (error: FileError | undefined) => void;
export type FileHandle = number & { readonly __file?: never };

/** Files by path relative to the data directory. Operations on one file complete in order. */
export interface FileSystem {
  /** `create` makes a new file and fails with EEXIST when there is one. */
  open(
    path: string,
    mode: 'read' | 'write' | 'create',
    done: (error: FileError | undefined, file: FileHandle) => void,
  ): void;
  close(file: FileHandle, done: Done): void;
  /** Writes all buffers one after another from `offset`. The buffers must not change until done. */
  write(file: FileHandle, buffers: readonly Uint8Array[], offset: number, done: Done): void;
  /** Equivalent to `write` and then `sync`, but may be one system call. */
  writeDurably(file: FileHandle, buffers: readonly Uint8Array[], offset: number, done: Done): void;
  /** Makes what was written before this call durable (fdatasync). */
  sync(file: FileHandle, done: Done): void;
  /** Reads up to `length` bytes; fewer at the end of the file. The caller owns the bytes. */
  read(
    file: FileHandle,
    offset: number,
    length: number,
    done: (error: FileError | undefined, bytes: Uint8Array) => void,
  ): void;
  size(file: FileHandle, done: (error: FileError | undefined, sizeBytes: number) => void): void;
  /** False if a write in place could need new space, or change a file of another name. */
  ownsBlocks?(path: string, done: (owns: boolean) => void): void;
  truncate(file: FileHandle, sizeBytes: number, done: Done): void;
  rename(from: string, to: string, done: Done): void;
  unlink(path: string, done: Done): void;
  makeDirectory(path: string, done: Done): void;
  list(path: string, done: (error: FileError | undefined, names: string[]) => void): void;
  /** Makes created, renamed and removed names of that directory durable. */
  syncDirectory(path: string, done: Done): void;
}

/** An undefined `value` deletes the key. */
export interface CheckpointChange {
  readonly key: Uint8Array;
  readonly value: Uint8Array | undefined;
}

/** The ordered key-value store that holds a checkpoint. */
export interface CheckpointStore {
  /**
   * Writes one atomic batch, durable at `done` if `sync` is set. A sync does not cover earlier
   * batches: a power loss may drop any unsynced batch and keep later ones. Only one write may be in
   * flight. `changes` may be iterated repeatedly until `done`.
   */
  write(changes: Iterable<CheckpointChange>, sync: boolean, done: Done): void;
  /** Later writes do not affect the result, so a running history read survives a compaction. */
  getMany(
    keys: readonly Uint8Array[],
    done: (error: FileError | undefined, values: (Uint8Array | undefined)[]) => void,
  ): void;
  /** A consistent view that later writes do not change; must be closed. */
  snapshot(): CheckpointSnapshot;
  /** A write is waiting for disk space, and will be retried automatically. */
  readonly outOfSpace?: boolean;
  /** True if the disk was nearly full a moment ago. */
  readonly isShortOfSpace?: boolean;
  close(done: Done): void;
}

export interface CheckpointSnapshot {
  /** The next records in key order, about `bytes` of them, none at the end. */
  next(
    bytes: number,
    done: (error: FileError | undefined, records: { key: Uint8Array; value: Uint8Array }[]) => void,
  ): void;
  /** Makes `next` continue at the first record at or after `key`. Not during a running `next`. */
  seek(key: Uint8Array): void;
  close(): void;
}

/** Opens, removes and renames checkpoints by name. */
export interface CheckpointDirectory {
  open(
    name: string,
    create: boolean,
    done: (error: FileError | undefined, store: CheckpointStore) => void,
  ): void;
  remove(name: string, done: Done): void;
  rename(from: string, to: string, done: Done): void;
}
