import type { Index, MemberId, Term } from '@lockstep/model';
import type { PeerStatus, RaftStatus } from '@lockstep/raft';
import type { MemberReplica } from '@lockstep/replica';
import { decodeFrame } from '@lockstep/transport';
import { CLOCK_RATE_MAX, CLOCK_RATE_MIN } from '../clock.ts';
import type { SimNode } from '../node.ts';
import type { Settings } from '../settings.ts';
import type { World } from '../world.ts';
import { isQuorumOf } from './configurations.ts';
import type { History } from './history.ts';

/** With a smaller cache, a leader may have to read entries from disk before sending them. */
const CACHE_BYTES_MIN = 1024 * 1024;
/**
 * A decision at the end of an iteration, or by a timer after a pause, may take this many iterations
 * to become visible.
 */
const ITERATIONS_MAX = 3;
/** After so many deferrals in a row, a follower that answers none is known to be stalled. */
const STALLED_DEFERRALS = 5;

/** What the leader has sent to one follower. Times are on the leader's clock. */
class Follower {
  /** Newest commit index or notice sent to it, and newest index that a client there waits for. */
  told: Index = 0;
  awaited: Index = 0;
  awaitedIterations = 0;
  /** Set while the leader holds back something that is due to this follower. */
  held: { readonly sinceMs: number; lateIterations: number } | undefined;
  stall = { match: -1, deferrals: 0, countedMs: 0 };
}

interface Reign {
  readonly replica: MemberReplica;
  readonly term: Term;
  /** The leader's last index when the term was first seen. */
  readonly beganAt: Index;
  readonly followers: Map<MemberId, Follower>;
  quorumIterations: number;
}

/**
 * Limits what a leader may hold back from a ready follower. Checked after each iteration.
 * QuorumAtOnce: new entries go to a quorum at once, not counting stalled followers. AwaitedAtOnce:
 * a follower learns at once of a commit that one of its clients waits for. DeferralEnds: everything
 * else follows within `deferralMs`.
 */
export class Deferrals {
  readonly #world: World;
  readonly #boundMs: number;
  readonly #isOn: boolean;
  readonly #reigns = new Map<MemberId, Reign>();

  constructor(world: World, history: History, settings: Settings) {
    const { deferralMs = 0 } = settings.tuning;
    this.#world = world;
    // A pending timer is not rescheduled when the clock's rate changes.
    const rates = CLOCK_RATE_MAX / CLOCK_RATE_MIN;
    this.#boundMs = (deferralMs + settings.timerGranularityMs) * rates + 1;
    this.#isOn = deferralMs > 0 && settings.logCacheBytes >= CACHE_BYTES_MIN;
    if (!this.#isOn) return;
    history.listeners.push({
      entry: (index, term, { runs, renewals }) => {
        for (const reign of this.#reigns.values()) {
          if (reign.term !== term) continue;
          for (const { origin } of [...runs, ...renewals]) awaits(reign, origin, index);
        }
      },
    });
  }

  opened(node: SimNode, replica: MemberReplica): void {
    if (!this.#isOn) return;
    const { life } = node;
    const iterationEnded = (): void => {
      if (life.alive) this.#iterationEnded(node, replica);
    };
    replica.subscribe({
      transaction: () => {},
      skipped: () => {},
      // The member reads its first sink's `idle` at the end of every iteration.
      get idle() {
        iterationEnded();
        return true;
      },
    });
  }

  sends(from: MemberId, frame: Uint8Array): void {
    const reign = this.#reigns.get(from);
    if (reign === undefined) return;
    for (const message of decodeFrame(frame)) {
      if (!('term' in message) || message.term !== reign.term) continue;
      if (message.kind === 'read-index-response') awaits(reign, message.to, message.index);
      if (message.kind !== 'append' && message.kind !== 'durable') continue;
      const follower = followerOf(reign, message.to);
      const told =
        message.kind === 'durable'
          ? message.index
          : Math.min(message.commit, message.prevIndex + message.entries.length);
      follower.told = Math.max(follower.told, told);
      follower.held = undefined;
    }
  }

  #iterationEnded(node: SimNode, replica: MemberReplica): void {
    const { role, term, lastIndex: beganAt } = replica.raft;
    const reign = this.#reigns.get(node.id);
    if (role !== 'leader') this.#reigns.delete(node.id);
    else if (reign?.replica !== replica || reign.term !== term) {
      this.#reigns.set(node.id, {
        replica,
        term,
        beganAt,
        followers: new Map(),
        quorumIterations: 0,
      });
    } else {
      const status = replica.raft.status();
      const nowMs = node.clock.monotonicMs();
      // Older entries may have to come from the disk of a member that has just started.
      const ready = status.peers.filter((peer) => isReady(peer) && peer.match > reign.beganAt);
      for (const peer of status.peers) {
        this.#checkFollower(status, peer, followerOf(reign, peer.id), ready.includes(peer), nowMs);
      }
      this.#checkQuorum(status, reign, ready, nowMs);
    }
  }

  #checkFollower(
    { id, commit, lastIndex }: RaftStatus,
    peer: PeerStatus,
    follower: Follower,
    ready: boolean,
    nowMs: number,
  ): void {
    const isAwaited = ready && follower.told < Math.min(follower.awaited, commit);
    follower.awaitedIterations = isAwaited ? follower.awaitedIterations + 1 : 0;
    if (follower.awaitedIterations >= ITERATIONS_MAX) {
      const what = `commit ${commit} from member ${peer.id}, which awaits ${follower.awaited}`;
      this.#world.fail('AwaitedAtOnce', `member ${id} holds back ${what}`);
    }
    if (!ready || (peer.next > lastIndex && follower.told >= commit)) {
      follower.held = undefined;
      return;
    }
    follower.held ??= { sinceMs: nowMs, lateIterations: 0 };
    const heldMs = nowMs - follower.held.sinceMs;
    if (heldMs <= this.#boundMs || ++follower.held.lateIterations < ITERATIONS_MAX) return;
    const what = `for ${heldMs.toFixed(1)} ms`;
    this.#world.fail('DeferralEnds', `member ${id} has sent member ${peer.id} nothing ${what}`);
  }

  #checkQuorum(status: RaftStatus, reign: Reign, ready: PeerStatus[], nowMs: number): void {
    const { id, commit, lastIndex, configuration, peers } = status;
    const left = ready.filter(
      (peer) => peer.next <= lastIndex && configuration.voters.includes(peer.id),
    );
    const others = peers.filter((peer) => !left.includes(peer));
    const isDeferring = commit < lastIndex && left.length > 0;
    const served = others.filter(
      (peer) => !isDeferring || !this.#isStalled(followerOf(reign, peer.id), peer, commit, nowMs),
    );
    const ids = new Set([id, ...served.map((peer) => peer.id)]);
    reign.quorumIterations =
      isDeferring && !isQuorumOf(configuration, ids) ? reign.quorumIterations + 1 : 0;
    if (reign.quorumIterations < ITERATIONS_MAX) return;
    const what = `entry ${lastIndex} from member ${left[0]!.id}`;
    this.#world.fail('QuorumAtOnce', `member ${id} holds back ${what}, which a quorum needs`);
  }

  /** Counts the deferrals during which this follower has left a committed entry unanswered. */
  #isStalled(follower: Follower, peer: PeerStatus, commit: Index, nowMs: number): boolean {
    const { match, next, state } = peer;
    if (state !== 'replicate' || match >= Math.min(commit, next - 1)) return false;
    if (follower.stall.match !== match) follower.stall = { match, deferrals: 0, countedMs: nowMs };
    const { stall } = follower;
    if (nowMs - stall.countedMs > this.#boundMs) {
      stall.deferrals += 1;
      stall.countedMs = nowMs;
    }
    return stall.deferrals >= STALLED_DEFERRALS;
  }
}

/** Nothing is in flight to the peer, so its window cannot be full. */
const isReady = ({ state, match, next }: PeerStatus): boolean =>
  state === 'replicate' && match === next - 1;

function followerOf({ followers }: Reign, id: MemberId): Follower {
  const follower = followers.get(id) ?? new Follower();
  followers.set(id, follower);
  return follower;
}

function awaits(reign: Reign, id: MemberId, index: Index): void {
  const follower = followerOf(reign, id);
  follower.awaited = Math.max(follower.awaited, index);
}
