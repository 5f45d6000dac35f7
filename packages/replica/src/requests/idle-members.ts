import type { MemberId } from '@lockstep/model';
import type { Entry } from '@lockstep/raft';

/** Name of the gossip by which a member says whether it is idle. */
const IDLE = ':idle';

/** How long a member stays active after a client last depended on it. */
const ACTIVE_MS = 1000;
/** Gossip is best effort, so it is repeated. */
const REPEAT_MS = 5000;
const LARGE_ENTRY_BYTES = 128 * 1024;
/** Long enough for the last part of a large command, which can be small and follow a rest. */
const AFTER_LARGE_MS = 10_000;

/**
 * Which members are idle: no client there watches, is blocked or reads local state. The leader may
 * send an idle member its entries in batches. A member is active until it says otherwise.
 */
export class IdleMembers {
  readonly #gossip: (name: string, payload: Uint8Array) => void;
  readonly #idlePeers = new Set<MemberId>();
  #idle = false;
  #hadActivity = true;
  #activeUntilMs = 0;
  #repeatMs = 0;
  /** Until then no peer counts as idle. */
  #allActiveUntilMs: number | undefined;

  constructor(gossip: (name: string, payload: Uint8Array) => void) {
    this.#gossip = gossip;
  }

  /** Whether this member has said that it is idle. */
  get idle(): boolean {
    return this.#idle;
  }

  isIdle(peer: MemberId): boolean {
    return this.#allActiveUntilMs === undefined && this.#idlePeers.has(peer);
  }

  /**
   * A large command can take seconds to apply, and the leader sends no batch meanwhile. An idle
   * member would begin only when the leader has finished, so its clients would wait twice as long.
   */
  appended(entries: readonly Entry[], nowMs: number): void {
    for (const { data } of entries) {
      if (data.length >= LARGE_ENTRY_BYTES) this.#allActiveUntilMs = nowMs + AFTER_LARGE_MS;
    }
  }

  /** A client depends on this member's state now. */
  noteActivity(): void {
    this.#hadActivity = true;
    if (this.#idle) this.#announce(false);
  }

  /** Called every few milliseconds. `listening`: a client waits for events here. */
  update(listening: boolean, nowMs: number): void {
    if (nowMs >= (this.#allActiveUntilMs ?? 0)) this.#allActiveUntilMs = undefined;
    if (listening || this.#hadActivity) this.#activeUntilMs = nowMs + ACTIVE_MS;
    this.#hadActivity = false;
    const idle = nowMs >= this.#activeUntilMs;
    if (idle === this.#idle && nowMs < this.#repeatMs) return;
    this.#repeatMs = nowMs + REPEAT_MS;
    this.#announce(idle);
  }

  /** The peer may be another process now, which has heard nothing of this member. */
  linkUp(peer: MemberId): void {
    this.#idlePeers.delete(peer);
    this.#repeatMs = 0;
  }

  /** False when the gossip is for another part of the member. */
  received(from: MemberId, name: string, payload: Uint8Array): boolean {
    if (name !== IDLE) return false;
    if (payload[0] === 1) this.#idlePeers.add(from);
    else this.#idlePeers.delete(from);
    return true;
  }

  #announce(idle: boolean): void {
    this.#idle = idle;
    this.#gossip(IDLE, Uint8Array.of(idle ? 1 : 0));
  }
}
