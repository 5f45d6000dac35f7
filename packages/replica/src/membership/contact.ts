import { type Clock, type MemberId, NO_MEMBER } from '@lockstep/model';
import type { Configuration } from '@lockstep/raft';
import type { ClockSample } from '@lockstep/transport';

interface PeerContact {
  /** When anything last came from it, by this member's monotonic clock. */
  heardMs: number;
  /** The own stamp that the peer last echoed. It certainly heard this member after that time. */
  ackedMs: number;
  /** The peer's newest stamp, to be echoed. −1 on a new connection. */
  theirStampMs: number;
  /** Its wall clock minus this member's monotonic clock. */
  wallOffsetMs: number;
  hasWall: boolean;
  /** It said that it leads with a live quorum. */
  quorum: boolean;
  /** The last sample that went to it on this connection. */
  sent: ClockSample | undefined;
  /** This member's monotonic clock minus the peer's, plus the usual delay of its frames. */
  offsetMs: number | undefined;
  shortestTripMs: number;
}

const NEVER = Number.NEGATIVE_INFINITY;
/** A longer round trip is a fault, and not the distance to the peer. */
const ROUND_TRIP_MS_MAX = 300;

/**
 * Tracks contact with peers. Members stamp frames with their monotonic clock and echo each other's
 * stamps, so each knows how recently it was heard without comparing clocks.
 */
export class Contact {
  readonly #member: MemberId;
  readonly #electionMs: number;
  readonly #sampleMs: number;
  readonly #peers = new Map<MemberId, PeerContact>();
  /** Room in which `medianWallMs` sorts. */
  readonly #walls: number[] = [];
  /** A majority certainly heard this member, through `#confirmedBy`, after this moment. */
  #confirmedMs = NEVER;
  #confirmedBy: MemberId = NO_MEMBER;
  /** This member led with a majority at the last check. */
  #ledBefore = false;

  constructor(member: MemberId, electionMs: number, sampleMs: number) {
    this.#member = member;
    this.#electionMs = electionMs;
    this.#sampleMs = sampleMs;
  }

  heard(member: MemberId, nowMs: number): void {
    this.#peer(member).heardMs = nowMs;
  }

  received(member: MemberId, sample: ClockSample, nowMs: number): void {
    const peer = this.#peer(member);
    peer.theirStampMs = sample.stampMs;
    if (sample.echoMs >= 0) peer.ackedMs = Math.max(peer.ackedMs, Math.min(sample.echoMs, nowMs));
    peer.wallOffsetMs = sample.wallMs - nowMs;
    peer.hasWall = true;
    peer.quorum = sample.quorum;
    // The stamp was made between the echoed one and now. A delay only widens those bounds, so it
    // leaves the estimate where it is.
    if (sample.echoMs >= 0 && sample.echoMs <= nowMs) {
      peer.shortestTripMs = Math.min(peer.shortestTripMs, nowMs - sample.echoMs);
      const lowestMs = sample.echoMs + peer.shortestTripMs - sample.stampMs;
      peer.offsetMs = Math.max(peer.offsetMs ?? NEVER, lowestMs);
    }
    if (peer.offsetMs !== undefined)
      peer.offsetMs = Math.min(peer.offsetMs, nowMs - sample.stampMs);
  }

  /** What to add to a time of that member to get this member's. Undefined if it is unknown. */
  clockOffsetMs(member: MemberId): number | undefined {
    return member === this.#member ? 0 : this.#peers.get(member)?.offsetMs;
  }

  /** When that member made its newest stamp, on this member's clock. */
  stampedMs(member: MemberId): number {
    const { theirStampMs, offsetMs } = this.#peer(member);
    return theirStampMs < 0 ? NEVER : theirStampMs + (offsetMs ?? NEVER);
  }

  /** That member has certainly heard this one after this time. */
  ackedMs(member: MemberId): number {
    return this.#peers.get(member)?.ackedMs ?? NEVER;
  }

  heardMs(member: MemberId): number {
    return this.#peers.get(member)?.heardMs ?? NEVER;
  }

  /** The peer may have a new clock. So the first stamp and its echo go with the next frames. */
  linkChanged(member: MemberId): void {
    const peer = this.#peer(member);
    peer.theirStampMs = -1;
    peer.sent = undefined;
  }

  /**
   * The clock sample for a frame to that member, or undefined if the last one is still good.
   * `quorum` says whether this member leads with a live quorum. What restores the peer's contact
   * does not wait for the interval, or the peer would serve reads and believe that it is cut off.
   */
  sample(
    member: MemberId,
    nowMs: number,
    quorum: boolean,
    clock: Pick<Clock, 'wallMs'>,
    intervalMs = this.#sampleMs,
  ): ClockSample | undefined {
    const peer = this.#peer(member);
    const { sent, theirStampMs: echoMs } = peer;
    if (sent !== undefined && nowMs - sent.stampMs < intervalMs) {
      const isNews = (quorum && !sent.quorum) || this.#isOutdated(sent.echoMs, echoMs);
      if (!isNews) return undefined;
    }
    peer.sent = { kind: 'clock', wallMs: clock.wallMs(), stampMs: nowMs, echoMs, quorum };
    return peer.sent;
  }

  /** The peer has got no echo, or one that will soon be too old to prove contact. */
  #isOutdated(echoedMs: number, stampMs: number): boolean {
    return echoedMs < 0 ? stampMs >= 0 : stampMs - echoedMs >= this.#electionMs / 2;
  }

  heardWithin(member: MemberId, withinMs: number, nowMs: number): boolean {
    return nowMs - this.heardMs(member) <= withinMs;
  }

  /** Whether the member is heard, and still says that it leads. It may have restarted since. */
  isLeading(member: MemberId, nowMs: number): boolean {
    const peer = this.#peers.get(member);
    return peer?.quorum === true && nowMs - peer.heardMs <= this.#electionMs;
  }

  /** True when a majority of voters (of both halves) heard this member lately. */
  quorumLive(configuration: Configuration, nowMs: number): boolean {
    const { voters, votersOutgoing } = configuration;
    const whole = votersOutgoing.length === 0 || this.#majority(votersOutgoing, nowMs);
    return whole && this.#majority(voters, nowMs);
  }

  #majority(voters: readonly MemberId[], nowMs: number): boolean {
    let live = 0;
    for (const id of voters) if (id === this.#member || this.#acked(id, nowMs)) live++;
    return live * 2 > voters.length;
  }

  #acked(id: MemberId, nowMs: number): boolean {
    return nowMs - this.ackedMs(id) < this.#electionMs;
  }

  /**
   * True if a majority was heard through a leader within an election timeout: a leader with a
   * majority acknowledged a frame sent since then, or this member led with one. Contact ends when
   * that leader reports a lost majority. It survives a change of leader, or every transfer would
   * disconnect ZooKeeper's clients.
   */
  throughLeader(leader: MemberId, configuration: Configuration, nowMs: number): boolean {
    if (leader === this.#member) {
      this.#ledBefore = this.quorumLive(configuration, nowMs);
      this.#confirmedBy = leader;
      this.#confirmedMs = NEVER;
      return this.#ledBefore;
    }
    if (this.#ledBefore) {
      this.#ledBefore = false;
      this.#confirmedMs = this.#majorityAckedMs(configuration, nowMs);
    }
    const peer = this.#peers.get(leader);
    if (peer?.quorum === true) {
      this.#confirmedBy = leader;
      this.#confirmedMs = Math.max(this.#confirmedMs, peer.ackedMs);
    } else if (leader !== NO_MEMBER && leader === this.#confirmedBy) {
      this.#confirmedMs = NEVER;
    }
    return nowMs - this.#confirmedMs < this.#electionMs;
  }

  /** Latest moment after which a majority of voters, of both halves, certainly heard this. */
  #majorityAckedMs({ voters, votersOutgoing }: Configuration, nowMs: number): number {
    const acked = (id: MemberId): number => (id === this.#member ? nowMs : this.ackedMs(id));
    const majority = (ids: readonly MemberId[]): number =>
      ids.map(acked).sort((a, b) => b - a)[ids.length >> 1] ?? nowMs;
    return Math.min(majority(voters), majority(votersOutgoing));
  }

  /** Median of the wall clocks of the members heard lately, this one's included. */
  medianWallMs(nowMs: number, ownWallMs: number): number {
    const walls = this.#walls;
    walls[0] = ownWallMs;
    let count = 1;
    for (const peer of this.#peers.values()) {
      if (!peer.hasWall || nowMs - peer.heardMs >= this.#electionMs) continue;
      const wallMs = Math.floor(peer.wallOffsetMs + nowMs);
      let at = count++;
      for (; at > 0 && walls[at - 1]! > wallMs; at--) walls[at] = walls[at - 1]!;
      walls[at] = wallMs;
    }
    return walls[(count - 1) >> 1]!;
  }

  #peer(member: MemberId): PeerContact {
    let peer = this.#peers.get(member);
    if (peer === undefined) {
      peer = {
        heardMs: NEVER,
        ackedMs: NEVER,
        theirStampMs: -1,
        wallOffsetMs: 0,
        hasWall: false,
        quorum: false,
        sent: undefined,
        offsetMs: undefined,
        shortestTripMs: ROUND_TRIP_MS_MAX,
      };
      this.#peers.set(member, peer);
    }
    return peer;
  }
}
