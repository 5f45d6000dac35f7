import { ANONYMOUS, type ByteString, type LeaseHandle, type Principal } from '@lockstep/model';
import type { Client, Estimate, Flow, Task } from '@lockstep/replica';
import type { RpcError } from './call.ts';
import { FairGate } from './fair-gate.ts';

/** Large replies that are being made for one connection, or that its client has not read. */
export const REPLY_BYTES_MAX = 8 * 1024 * 1024;
/** The connection is not read while its small writes that wait for the log take this much. */
const READ_AHEAD_BYTES_MAX = 4 * 1024 * 1024;
/** Larger requests are held back by their own stream's window, which spares the other streams. */
const SMALL_WRITE_BYTES_MAX = 65_535;
const WRITE_OVERHEAD_BYTES = 128;
/** For transports that cannot stop reading. Further writes are refused. */
const WAITING_BYTES_MAX = 256 * 1024 * 1024;
const RENEWAL_BYTES_MAX = 256;
const BY_HOLDER: Estimate = { dataMs: 0, isByHolder: true };
const LEASES_PRUNED_MIN = 64;
/** How long a closed connection's input may wait for the scheduler, and then its writes. */
const LAST_REQUESTS_MS = 5000;

/** A command that waits for room in the log. */
export interface Write {
  readonly kind: string;
  readonly bytes: number;
  /** Called at each try. */
  readonly estimate?: (() => Estimate) | undefined;
  next?: Write | undefined;
  start(flow: Flow): void;
}

/**
 * One connection as the scheduler sees it. Its calls have no order among each other, so each kind
 * of work has its own flow: a renewal or a small read never waits for the log or for a large read.
 */
export class ClientConnection {
  readonly client: Client;
  /** Reads the input and starts the calls. */
  readonly calls: Flow;
  /** As of the latest call. */
  principal: Principal = ANONYMOUS;
  userAgent: ByteString | undefined;
  /** The common name of its verified certificate, and whether `isAdministratorSocket` holds. */
  certificateName: string | undefined;
  isAdministrator = false;
  /** Whether a snapshot may give its client this protocol's data. */
  mayReadProtocol: ((protocol: string) => boolean) | undefined;
  /** Why its client may not give a member this peer address. */
  admitPlacement: ((peerAddress: string, isRoot: boolean) => string | undefined) | undefined;
  mayLockIn: ((protocol: string) => boolean) | undefined;
  /** Why the access rules refuse its calls. Health checks and metrics are still answered. */
  refusal: string | undefined;
  /** The memory of its calls and watchers, which they keep current. */
  callBytes = 0;
  /** What its HTTP/2 connection buffers. */
  bufferedBytes: (() => number) | undefined;
  /** Called once the client has hung up, and no more of its input will be read. */
  inputEnded: (() => void) | undefined;
  /** Its open streams, so that a dismissal can end them. */
  streams: Set<{ end(error?: RpcError): void }> | undefined;
  #reads: Flow | undefined;
  #longWork: Flow | undefined;
  #writes: Flow | undefined;
  #events: Flow | undefined;
  #replies: FairGate | undefined;
  #firstWrite: Write | undefined;
  #lastWrite: Write | undefined;
  #waitingBytes = 0;
  #readAheadBytes = 0;
  #readOn: (() => void) | undefined;
  #leases: Set<LeaseHandle> | undefined;
  #leasesPrunedAt = LEASES_PRUNED_MIN;

  constructor(client: Client) {
    this.client = client;
    this.calls = client.newFlow();
  }

  get heldBytes(): number {
    // A waiting write is counted with its call, unless the client has cancelled that.
    return Math.max(this.callBytes, this.#waitingBytes) + (this.bufferedBytes?.() ?? 0);
  }

  /** Work of one short step, such as a read after its read index. */
  get reads(): Flow {
    this.#reads ??= this.client.newFlow();
    return this.#reads;
  }

  get longWork(): Flow {
    this.#longWork ??= this.client.newFlow();
    return this.#longWork;
  }

  get writes(): Flow {
    this.#writes ??= this.client.newFlow();
    return this.#writes;
  }

  /** The responses of its watch streams, in order. */
  get events(): Flow {
    this.#events ??= this.client.newFlow();
    return this.#events;
  }

  get replies(): FairGate {
    this.#replies ??= new FairGate(REPLY_BYTES_MAX);
    return this.#replies;
  }

  /** Runs `task` in `calls`, to read input of this size. */
  read(bytes: number, task: Task): void {
    this.calls.run(() => !this.mayParse(bytes) || task());
  }

  /** Asks, in a task of `calls`, before reading input of this size. */
  mayParse(bytes: number): boolean {
    // The input is not parsed yet, but on a connection that renews leases it may be a renewal.
    return this.#leases === undefined || bytes > RENEWAL_BYTES_MAX
      ? this.calls.mayRun('etcd input', bytes)
      : this.calls.mayRun('etcd renewal', 0, BY_HOLDER);
  }

  /** What its client has sent is still read, and each write decides whether it still starts. */
  hungUp(): void {
    this.client.hungUp();
    this.calls.linger(() => {
      this.inputEnded?.();
      this.writes.linger(() => this.client.end(), LAST_REQUESTS_MS);
    }, LAST_REQUESTS_MS);
  }

  /** Counts a request, or one message of a stream. */
  count(bytes: number): void {
    this.client.requests++;
    this.client.bytesIn += bytes;
  }

  /** Starts the write when the log has room. Returns false instead if too much waits already. */
  write(write: Write): boolean {
    if (this.#waitingBytes > WAITING_BYTES_MAX) return false;
    this.#countWaiting(write, 1);
    if (this.#lastWrite === undefined) this.#firstWrite = write;
    else this.#lastWrite.next = write;
    this.#lastWrite = write;
    this.writes.run(this.#startWrite);
    return true;
  }

  #countWaiting({ bytes }: Write, sign: 1 | -1): void {
    this.#waitingBytes += sign * bytes;
    if (bytes <= SMALL_WRITE_BYTES_MAX)
      this.#readAheadBytes += sign * (bytes + WRITE_OVERHEAD_BYTES);
  }

  /** The flow has this task once for each waiting write. */
  readonly #startWrite = (): boolean => {
    const write = this.#firstWrite!;
    const flow = this.writes;
    if (!flow.maySubmit(write.kind, write.bytes, Infinity, write.estimate?.())) return true;
    this.#firstWrite = write.next;
    if (write.next === undefined) this.#lastWrite = undefined;
    write.next = undefined;
    this.#countWaiting(write, -1);
    write.start(flow);
    const readOn = this.#readOn;
    if (readOn !== undefined && this.#readAheadBytes < READ_AHEAD_BYTES_MAX) {
      this.#readOn = undefined;
      readOn();
    }
    return false;
  };

  /** Whether more input may be read. After false, `readOn` is called when it may. */
  mayRead(readOn: () => void): boolean {
    if (this.#readAheadBytes < READ_AHEAD_BYTES_MAX) return true;
    this.#readOn = readOn;
    return false;
  }

  noteRenewal(lease: LeaseHandle, isAlive: (lease: LeaseHandle) => boolean): void {
    this.#leases ??= new Set();
    if (this.#leases.add(lease).size < this.#leasesPrunedAt) return;
    this.#leases = new Set(this.leases(isAlive));
    this.#leasesPrunedAt = Math.max(LEASES_PRUNED_MIN, 2 * this.#leases.size);
  }

  /** The leases that it has renewed and that still exist. */
  leases(isAlive: (lease: LeaseHandle) => boolean): LeaseHandle[] {
    return [...(this.#leases ?? [])].filter(isAlive);
  }
}
