// Which member the Sentinel ports name. As in Redis, a healthy master stays: at each switch,
// Redisson resends its unanswered commands, and an acquire that is applied twice is never released.
import { type MemberId, NO_MEMBER, utf8Bytes, utf8Text } from '@lockstep/model';
import type { ReplicaStatus } from '@lockstep/replica';
import { ELECTION_TIMEOUT_OPTION } from '@lockstep/state-machine';
import type { ServerContext } from './client-session.ts';
import { servingMembers } from './modes.ts';

/** The payload is the sender's master in decimal, and `!` if the sender claims to stay master. */
export const MASTER_TOPIC = 'redis-master';

/** What a member has said holds for an election timeout and this long. */
const MARGIN_MS = 200;
/** Clients that reconnect, or connect for each job, return within this time. */
const UNUSED_MS = 3000;

export const choosesMaster = ({ replica: { state } }: ServerContext): boolean =>
  state.members().some(({ addresses }) => addresses['redis-sentinel'] !== undefined);

/** Unlike `inContact`, this is false as soon as the connection to the leader closes. */
export const reachesLeader = (
  { replica }: ServerContext,
  { leader, peers }: ReplicaStatus,
): boolean =>
  replica.inContact &&
  leader !== NO_MEMBER &&
  peers.find(({ id }) => id === leader)?.connected !== false;

/**
 * A master that is healthy and has clients claims to stay. The leader names it while that claim
 * holds, and otherwise itself. The others repeat the leader's choice, or clients that ask each
 * Sentinel would keep switching. Any member accepts writes, so a disagreement is never unsafe.
 *
 * If only the connection between master and leader breaks, the master cannot hear that it has been
 * replaced. So it takes a third member's word for that, until it reaches a leader again.
 */
export class MasterChoice {
  master: MemberId = NO_MEMBER;
  isStopping = false;
  /** This member was the master. It cannot reach the leader, and the others name another. */
  isReplaced = false;
  /** While this member is the master: the master that a peer has last named. */
  #reported: MemberId = NO_MEMBER;
  /** Counts beats, so that a pause of this member makes no claim expire. */
  #nowMs = 0;
  #claim = { from: NO_MEMBER, untilMs: 0 };
  #choice = { from: NO_MEMBER, untilMs: 0 };
  #usedUntilMs = 0;
  #said = '';

  received(server: ServerContext, from: MemberId, payload: Uint8Array): void {
    const [, named, claims] = /^(\d+)(!?)$/.exec(utf8Text(payload)) ?? [];
    if (named === undefined) return;
    const { leader, member } = server.replica.status();
    const untilMs = this.#nowMs + server.replica.state.option(ELECTION_TIMEOUT_OPTION) + MARGIN_MS;
    if (from === leader) [this.master, this.#choice] = [Number(named), { from, untilMs }];
    this.#reported = this.master === member ? Number(named) : NO_MEMBER;
    if (from === this.master) this.#claim = { from, untilMs: claims ? untilMs : 0 };
    // The leader corrects a member that has just started.
    if (member === leader && Number(named) !== this.master) this.#said = '';
  }

  /** Call it after any change, and at each beat with the beat's length. */
  update(server: ServerContext, status: ReplicaStatus, passedMs: number): void {
    const { replica } = server;
    const { leader, member, health, diskStuck } = status;
    if (!choosesMaster(server)) {
      this.master = leader;
      return;
    }
    this.#nowMs += passedMs;
    this.#noticeReplacement(server, status);
    if (hasClients(server)) this.#usedUntilMs = this.#nowMs + UNUSED_MS;
    const isUsed = this.#nowMs < this.#usedUntilMs;
    const mayClaim = !this.isStopping && health === 'ok' && !diskStuck && isUsed;
    const isClaimed = this.master === member ? mayClaim : this.#holds(this.#claim, this.master);
    const serving = servingMembers(server, server.masterPort ?? 'redis', status);
    const stays = isClaimed && serving.some((one) => one.member === this.master);
    const mayChoose =
      leader !== NO_MEMBER && replica.inContact && !this.#holds(this.#choice, leader);
    if (mayChoose && !stays) this.master = leader;
    const claims = this.master === member && mayClaim;
    const text = `${this.master}${claims ? '!' : ''}`;
    const isRepeated = passedMs > 0 && (claims || (leader === member && this.master !== member));
    // Without contact, a claim expires. Withdrawing it at once would move the master in elections.
    if ((isRepeated && replica.inContact) || text !== this.#said)
      replica.gossip(MASTER_TOPIC, utf8Bytes(text));
    this.#said = text;
  }

  #noticeReplacement(server: ServerContext, status: ReplicaStatus): void {
    const { member } = status;
    if (reachesLeader(server, status)) {
      this.isReplaced = false;
    } else if (this.master === member && ![NO_MEMBER, member].includes(this.#reported)) {
      [this.master, this.#reported] = [this.#reported, NO_MEMBER];
      this.isReplaced = true;
    }
  }

  #holds({ from, untilMs }: { from: MemberId; untilMs: number }, member: MemberId): boolean {
    return from === member && this.#nowMs < untilMs;
  }
}

function hasClients({ sessions }: ServerContext): boolean {
  for (const { mode } of sessions.values()) if (mode === 'standalone') return true;
  return false;
}
