import { EventType } from '../wire/opcodes.ts';
import { Distribution } from './distribution.ts';

/** Last, minimum and maximum size. As in ZooKeeper, each is -1 before the first sample. */
export class Sizes {
  /** The number of samples. `reset` keeps it. */
  count = 0;
  last = -1;
  min = -1;
  max = -1;

  add(bytes: number): void {
    this.count++;
    this.last = bytes;
    if (this.min === -1 || bytes < this.min) this.min = bytes;
    if (bytes > this.max) this.max = bytes;
  }

  reset(): void {
    this.last = -1;
    this.min = -1;
    this.max = -1;
  }
}

/** Frames to and from another member since this one started. */
export interface PeerFrames {
  readonly sent: number;
  readonly received: number;
}

/** Counters for all connections of a member. Latencies are in milliseconds. */
export class Statistics {
  received = 0;
  sent = 0;
  outstanding = 0;
  authFailures = 0;
  /** Requests to open a session, and to reattach one. */
  connectionRequests = 0;
  revalidations = 0;
  /** Sessions reattached at any member while this one was leader. */
  revalidationsLed = 0;
  /** Connections that ended with watches set. */
  deadWatchers = 0;
  /** How often a connection was paused while this member had too many outstanding requests. */
  throttleWaits = 0;
  /** Each observer's frame counts at the last reset. */
  readonly observerResets = new Map<number, PeerFrames>();
  /** Connections refused by a connection limit or the throttle. */
  connectionsRejected = 0;
  /** Connections closed by either side. */
  connectionsDropped = 0;
  handshakesExpired = 0;
  sessionsExpired = 0;
  bytesReceived = 0;
  responseBytes = 0;
  watchBytes = 0;
  requestsTooLarge = 0;
  /** Reads that failed with Throttled because they waited too long. */
  requestsThrottled = 0;
  /** Requests whose connection closed before the reply, and those of them that had started. */
  requestsOrphaned = 0;
  repliesOrphaned = 0;
  /** Connections without TLS, from this machine and from others. */
  clearLocal = 0;
  clearRemote = 0;
  readonly tlsHandshakes = { begun: 0, done: 0, failed: 0 };
  readonly latency = new Distribution();
  readonly readLatency = new Distribution();
  readonly updateLatency = new Distribution();
  readonly responseSizes = new Sizes();
  readonly proposalSizes = new Sizes();
  /** The number of connections notified of each event, by event type. */
  readonly watchCounts: Readonly<Record<EventType, Distribution>> = {
    [EventType.Created]: new Distribution(),
    [EventType.Deleted]: new Distribution(),
    [EventType.DataChanged]: new Distribution(),
    [EventType.ChildrenChanged]: new Distribution(),
  };

  connectedInClear(address: string): void {
    if (address.startsWith('127.') || address === '::1') this.clearLocal++;
    else this.clearRemote++;
  }

  answered(latencyMs: number, isUpdate: boolean, bytes: number): void {
    const whole = Math.round(latencyMs);
    this.latency.add(whole);
    if (isUpdate) this.updateLatency.add(whole);
    else this.readLatency.add(whole);
    this.responseSizes.add(bytes);
    this.responseBytes += bytes;
  }

  /** For `srst`: resets only the packet counts, the overall latency and the sizes. */
  reset(): void {
    this.received = 0;
    this.sent = 0;
    this.latency.reset();
    this.responseSizes.reset();
    this.proposalSizes.reset();
  }
}

/** What `cons` shows of one connection. */
export class ConnectionStatistics {
  received = 0;
  sent = 0;
  /** The type of the last answered request; undefined before the first. */
  lastType: number | undefined;
  lastXid = -1;
  lastZxid = -1;
  lastAnswerMs = 0;
  lastLatencyMs = 0;
  #answers = 0;
  #totalMs = 0;
  minLatencyMs = 0;
  maxLatencyMs = 0;

  answered(type: number, xid: number, zxid: number, nowMs: number, latencyMs: number): void {
    const whole = Math.round(latencyMs);
    this.lastType = type;
    this.lastXid = xid;
    this.lastZxid = zxid;
    this.lastAnswerMs = nowMs;
    this.lastLatencyMs = whole;
    if (this.#answers === 0 || whole < this.minLatencyMs) this.minLatencyMs = whole;
    if (whole > this.maxLatencyMs) this.maxLatencyMs = whole;
    this.#answers++;
    this.#totalMs += whole;
  }

  get averageLatencyMs(): number {
    return this.#answers === 0 ? 0 : Math.floor(this.#totalMs / this.#answers);
  }

  reset(): void {
    this.received = 0;
    this.sent = 0;
    this.lastType = undefined;
    this.lastXid = -1;
    this.lastZxid = -1;
    this.lastAnswerMs = 0;
    this.lastLatencyMs = 0;
    this.#answers = 0;
    this.#totalMs = 0;
    this.minLatencyMs = 0;
    this.maxLatencyMs = 0;
  }
}
