import { type Clock, type MemberId, utf8Bytes, utf8Text } from '@lockstep/model';
import { backgroundSink, type Replica } from '@lockstep/replica';
import { parsePieceName, parseTimeline } from '../format/index.ts';
import type { CheckTimes } from './checks.ts';
import { type Progress, pointOf } from './progress.ts';

const TOPIC = 'backup';
const REPORT_MS = 2000;
/** A member that has just connected has this long to report. */
const SILENCE_MS = 10_000;

/** How well a member can upload. The lowest goes first. */
export const Rank = { Able: 0, LacksLog: 1, Failing: 2, Differs: 3 } as const;

/** What each member with a backup gossips, as JSON. */
export interface Report {
  readonly rank: number;
  /** See `keysOf`. */
  readonly keys: string;
  readonly progress?: Progress | undefined;
  /** Sent as ages, and received as times on this member's clock. */
  readonly checks?: CheckTimes | undefined;
}

/**
 * Chooses the member that uploads: of those with the best rank, the leader. That needs no
 * agreement, because all members store the same committed entries. So it also works without a
 * quorum.
 */
export class Peers {
  readonly close: () => void;
  readonly #replica: Replica;
  readonly #clock: Clock;
  readonly #reports = new Map<MemberId, { readonly report: Report; readonly atMs: number }>();
  readonly #connectedAtMs = new Map<MemberId, number>();

  constructor(replica: Replica, clock: Clock) {
    this.#replica = replica;
    this.#clock = clock;
    this.close = replica.subscribe(
      backgroundSink({
        gossip: (from, topic, payload) => {
          const report = topic === TOPIC ? decodeReport(payload, clock.monotonicMs()) : undefined;
          if (report !== undefined) this.#reports.set(from, { report, atMs: clock.monotonicMs() });
        },
      }),
    );
  }

  /** Sends this member's report, and returns the uploader. */
  exchange(own: Report): MemberId {
    const { leader, member, peers } = this.#replica.status();
    const nowMs = this.#clock.monotonicMs();
    this.#replica.gossip(TOPIC, utf8Bytes(JSON.stringify(own)));
    const connected = peers.filter((peer) => peer.connected).map(({ id }) => id);
    for (const id of connected) this.#connectedAtMs.set(id, this.#connectedAtMs.get(id) ?? nowMs);
    for (const id of this.#connectedAtMs.keys()) {
      if (!connected.includes(id)) this.#connectedAtMs.delete(id);
    }
    const ranks = new Map([[member, own.rank]]);
    for (const [id, atMs] of this.#connectedAtMs) {
      if (nowMs - atMs < REPORT_MS && id === leader) ranks.set(id, Rank.Able);
    }
    for (const [id, { report, atMs }] of this.#reports) {
      if (nowMs - atMs < REPORT_MS && connected.includes(id)) ranks.set(id, report.rank);
      else if (!connected.includes(id) || nowMs - atMs > SILENCE_MS) this.#reports.delete(id);
    }
    const order = (id: MemberId): number => 2 * ranks.get(id)! + Number(id !== leader);
    return [...ranks.keys()].sort((a, b) => order(a) - order(b) || a - b)[0]!;
  }

  reportOf(member: MemberId): Report | undefined {
    return this.#reports.get(member)?.report;
  }

  get reports(): Report[] {
    return [...this.#reports.values()].map(({ report }) => report);
  }

  /** Connected members that run no backup. */
  get silent(): MemberId[] {
    const nowMs = this.#clock.monotonicMs();
    return [...this.#connectedAtMs]
      .filter(([id, atMs]) => nowMs - atMs > SILENCE_MS && !this.#reports.has(id))
      .map(([id]) => id);
  }
}

/** Undefined for a payload that is not a report: the backup must never stop a member. */
function decodeReport(payload: Uint8Array, nowMs: number): Report | undefined {
  try {
    const { rank, keys, progress, checks: ages } = JSON.parse(utf8Text(payload)) as Report;
    if (!Number.isFinite(rank) || typeof keys !== 'string') return undefined;
    const timeOf = (ageMs?: number) => (Number.isFinite(ageMs) ? nowMs - ageMs! : undefined);
    const checks = ages && { listedMs: timeOf(ages.listedMs), readMs: timeOf(ages.readMs) };
    if (progress === undefined) return { rank, keys, checks };
    if (parseTimeline(progress.timeline) === undefined) return undefined;
    const [oldest, snapshot, end] = [progress.oldest, progress.snapshot, progress.end].map(
      (point) => point && { ...pointOf(parsePieceName(point.name)!), size: point.size },
    );
    return { rank, keys, checks, progress: { ...progress, oldest, snapshot, end } };
  } catch {
    return undefined;
  }
}
