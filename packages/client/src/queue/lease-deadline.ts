/**
 * The loss rule, for this client and for `lockstep lock`. The cluster starts a TTL no earlier than
 * the request was sent, and never ends a lease early. So a lease lives at least until the send time
 * of its last confirmed grant or renewal plus the TTL. Counting from the reply would promise more.
 */
export class LeaseDeadline {
  /** Send time of the newest confirmed request, on the caller's monotonic clock. */
  sentAt = -Infinity;
  ttlMs: number;

  constructor(ttlMs: number) {
    this.ttlMs = ttlMs;
  }

  /** The lease is certainly alive until this time. */
  get untilMs(): number {
    return this.sentAt + this.ttlMs;
  }

  /** Returns whether the request was the newest. A late reply never moves the deadline back. */
  confirm(sentAt: number): boolean {
    if (sentAt <= this.sentAt) return false;
    this.sentAt = sentAt;
    return true;
  }
}
