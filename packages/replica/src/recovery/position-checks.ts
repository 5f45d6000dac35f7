import {
  BinaryFormatError,
  BinaryReader,
  BinaryWriter,
  entryStamps,
  type Incarnation,
  type Index,
  LockstepError,
  type MemberId,
  probe,
  type Random,
} from '@lockstep/model';
import type { Contradiction, HardState } from '@lockstep/raft';
import type { LogState } from '@lockstep/storage';
import type { PeerMessage } from '@lockstep/transport';
import type { Consensus, Data, Host, Peers, Requests } from '../host.ts';
import {
  DIVERGED,
  type EntryId,
  encodeLastSeen,
  encodePosition,
  LAST_SEEN,
  type LastSeen,
  POSITION,
  type Position,
  readLastSeen,
  readPosition,
} from './position-message.ts';

/** State of the current connection to one peer. */
class Connection {
  readonly peer: MemberId;
  /** When to send the peer its remembered position. Repeated until its own position arrives. */
  remindAtMs = Number.NEGATIVE_INFINITY;
  /** The peer's memory of this member was checked, so positions may replace it. */
  isChecked = false;
  sent: Position | undefined;
  sentMs = Number.NEGATIVE_INFINITY;
  /** An entry that the peer applied, not yet compared with this log; one per term. */
  toCompare: EntryId | undefined;
  comparedTerm = 0;
  /** Index at which the peer's history differs; 0 when none is known. */
  divergedAt: Index = 0;
  isVerdictSent = false;

  constructor(peer: MemberId) {
    this.peer = peer;
  }

  /** A new vote is sent at once, progress only when the last position was sent by `sentByMs`. */
  mayWant(incarnation: Incarnation, promised: HardState, sentByMs: number): boolean {
    return this.isChecked && (this.sentMs <= sentByMs || !this.#hasSent(incarnation, promised));
  }

  isNews(own: Position): boolean {
    return this.sent?.applied !== own.applied || !this.#hasSent(own.incarnation, own);
  }

  #hasSent(incarnation: Incarnation, { term, vote }: Pick<HardState, 'term' | 'vote'>): boolean {
    const { sent } = this;
    return sent?.incarnation === incarnation && sent.term === term && sent.vote === vote;
  }
}

const NO_ENTRY: EntryId = { index: 0, term: 0, time: 0, wall: 0 };

type PositionHost = Host & Consensus & Data & Pick<Peers, 'outbox'> & Pick<Requests, 'forwarder'>;

/**
 * Stops a member whose data directory went back in time, or whose history is not the leader's.
 *
 * An older copy of a directory looks like a member that was offline; only its peers can tell. So
 * members report their durable position to each other, and the first message on a new connection
 * returns what the sender remembers. A member that has less stops before it answers that peer. A
 * copy that meets no peer with such a memory goes unnoticed.
 *
 * Every check throws a LockstepError, which ends the iteration and the member.
 */
export class PositionChecks {
  readonly #host: PositionHost;
  readonly #processId: number;
  /** What this process found on disk. */
  readonly #found: { incarnation: Incarnation; hardState: HardState; lastIndex: Index };
  /** A damaged log is expected to lack votes and entries. The member abstains until caught up. */
  readonly #wasDamaged: boolean;
  readonly #remembered = new Map<MemberId, Position>();
  readonly #connections = new Map<MemberId, Connection>();
  /** The values of `#connections`, which each iteration walks. */
  #all: readonly Connection[] = [];
  #applied = NO_ENTRY;

  constructor(host: PositionHost, logState: LogState, random: Random) {
    this.#host = host;
    const bytes = Buffer.alloc(6);
    random.fill(bytes);
    this.#processId = bytes.readUIntBE(0, bytes.length);
    this.#wasDamaged = logState.health === 'damaged';
    this.#found = {
      incarnation: host.forwarder.incarnation,
      hardState: logState.hardState,
      lastIndex: Math.max(logState.lastIndex, host.machine.appliedIndex),
    };
  }

  linkUp(peer: MemberId): void {
    this.#connections.set(peer, new Connection(peer));
    this.#all = [...this.#connections.values()];
  }

  linkDown(peer: MemberId): void {
    this.#connections.delete(peer);
    this.#all = [...this.#connections.values()];
  }

  /** False when the gossip is for another part of the member. */
  gossip(from: MemberId, name: string, payload: Uint8Array): boolean {
    const reader = new BinaryReader(payload);
    try {
      if (name === POSITION) this.#remember(from, readPosition(reader));
      else if (name === LAST_SEEN) this.#check(from, readLastSeen(reader));
      else if (name === DIVERGED) this.#peerDiffers(from, reader.varint());
      else return false;
    } catch (error) {
      if (!(error instanceof BinaryFormatError)) throw error;
      this.#host.options.log?.(`gossip ${name} of member ${from} is malformed: ${error.message}`);
    }
    return true;
  }

  /** Raft found that a message of the leader contradicts this member's log. */
  contradicted({ kind, leader, index }: Contradiction): void {
    if (kind === 'diverged') throw diverged(index, leader);
    if (this.#wasDamaged) return;
    throw outdated(`this member acknowledged entry ${index} to member ${leader} and has lost it`);
  }

  /** The cluster has applied a hello of this member with that incarnation. */
  checkIncarnation(recorded: Incarnation): void {
    const { incarnation, pending } = this.#host.forwarder;
    const isHelloUnsent = pending.get(1)?.isSent === false;
    if (recorded < incarnation || (recorded === incarnation && !isHelloUnsent)) return;
    throw outdated(`the cluster has seen incarnation ${recorded}, the directory has not`);
  }

  /** Call before an iteration's frames are sent, so that a vote travels with its position. */
  send(nowMs: number): void {
    if (this.#all.length === 0) return;
    const { settings, outbox, trust, log, forwarder } = this.#host;
    const { hardState } = log.initialState();
    // In term 0 nothing was promised yet.
    const hasPosition = trust.mayVote && hardState.term > 0;
    const sentByMs = nowMs - settings.heartbeatMs;
    for (const connection of this.#all) {
      const { peer } = connection;
      if (hasPosition && connection.mayWant(forwarder.incarnation, hardState, sentByMs))
        this.#sendPosition(connection, nowMs);
      if (nowMs < connection.remindAtMs) continue;
      connection.remindAtMs = nowMs + settings.electionMs;
      const remembered = { recorded: this.recorded(peer), position: this.#remembered.get(peer) };
      outbox.addFirst(peer, gossip(LAST_SEEN, encodeLastSeen(remembered)));
    }
  }

  #sendPosition(connection: Connection, nowMs: number): void {
    const own = this.#position();
    if (!connection.isNews(own)) return;
    connection.sent = own;
    connection.sentMs = nowMs;
    this.#host.outbox.addFirst(connection.peer, gossip(POSITION, encodePosition(own)));
  }

  /** Incarnation in a member's replicated record; 0 when there is none. */
  recorded(member: MemberId): Incarnation {
    return this.#host.machine.members().find(({ id }) => id === member)?.incarnation ?? 0;
  }

  /** Runs before each apply: a lost vote allows two leaders in a term, which Raft cannot see. */
  compareHistories(): void {
    const { engine, outbox } = this.#host;
    for (const connection of this.#all) {
      if (connection.toCompare === undefined && connection.divergedAt === 0) continue;
      const { peer } = connection;
      if (engine.role !== 'leader' && engine.leader !== peer) continue;
      this.#compare(connection);
      const index = connection.divergedAt;
      if (index === 0) continue;
      if (engine.leader === peer) throw diverged(index, peer);
      if (connection.isVerdictSent) continue;
      connection.isVerdictSent = true;
      outbox.add(peer, gossip(DIVERGED, new BinaryWriter(8).varint(index).take()));
    }
  }

  #compare(connection: Connection): void {
    const theirs = connection.toCompare;
    if (theirs === undefined || theirs.index > this.#position().applied.index) return;
    const { log } = this.#host;
    if (theirs.index > log.lastIndex()) return;
    const found = log.entries(theirs.index, theirs.index + 1, 1);
    if (found === 'pending') return;
    connection.toCompare = undefined;
    if (found === 'compacted') return;
    const { term, data } = found[0]!;
    const { time, wall } = entryStamps(data);
    const isSame = term === theirs.term && time === theirs.time && wall === theirs.wall;
    if (!isSame) connection.divergedAt = theirs.index;
  }

  #peerDiffers(peer: MemberId, index: Index): void {
    const connection = this.#connections.get(peer);
    if (connection !== undefined) connection.divergedAt = index;
  }

  #position(): Position {
    const { log, machine, applier, forwarder } = this.#host;
    const { appliedIndex: index, appliedTerm } = machine;
    // An installed snapshot counts once the durable log continues it.
    if (index > this.#applied.index && !applier.midEntry && log.term(index) === appliedTerm) {
      this.#applied = { index, term: appliedTerm, time: machine.time, wall: machine.wall };
    }
    const { term, vote } = log.initialState().hardState;
    const { incarnation } = forwarder;
    return { processId: this.#processId, incarnation, term, vote, applied: this.#applied };
  }

  #remember(peer: MemberId, position: Position): void {
    const known = this.#remembered.get(peer);
    if (known !== undefined && isBefore(position, known)) return;
    this.#remembered.set(peer, position);
    const connection = this.#connections.get(peer);
    if (connection === undefined) return;
    if (connection.remindAtMs > Number.NEGATIVE_INFINITY) {
      connection.remindAtMs = Number.POSITIVE_INFINITY;
    }
    const { applied } = position;
    if (connection.toCompare !== undefined || applied.term <= connection.comparedTerm) return;
    connection.toCompare = applied;
    connection.comparedTerm = applied.term;
  }

  #check(peer: MemberId, { recorded, position }: LastSeen): void {
    this.checkIncarnation(recorded);
    const forgotten = position && this.#forgotten(position);
    if (forgotten !== undefined) throw outdated(`member ${peer} saw this member ${forgotten}`);
    const connection = this.#connections.get(peer);
    if (connection !== undefined) connection.isChecked = true;
  }

  /** What an earlier process of this member had on disk and this one did not find. */
  #forgotten(earlier: Position): string | undefined {
    const { incarnation, hardState, lastIndex } = this.#found;
    if (earlier.incarnation >= incarnation) {
      if (earlier.processId === this.#processId) return undefined;
      return `in incarnation ${earlier.incarnation}, the directory ends at ${incarnation - 1}`;
    }
    if (this.#wasDamaged) return undefined;
    const { index } = earlier.applied;
    if (index > lastIndex) return `apply entry ${index}, the log ends at ${lastIndex}`;
    // A process in between may have repaired a damaged log, which does not bring a vote back.
    if (earlier.incarnation < incarnation - 1) return undefined;
    const { term, vote } = earlier;
    if (term > hardState.term) return `in term ${term}, the log ends in term ${hardState.term}`;
    const isVoteLost = term === hardState.term && vote !== 0 && vote !== hardState.vote;
    return isVoteLost ? `vote for member ${vote} in term ${term}, the log does not` : undefined;
  }
}

/** A frame of a closed connection may arrive late. */
function isBefore(one: Position, other: Position): boolean {
  if (one.incarnation !== other.incarnation) return one.incarnation < other.incarnation;
  if (one.term !== other.term) return one.term < other.term;
  return one.applied.index < other.applied.index || (one.vote === 0 && other.vote !== 0);
}

const gossip = (topic: string, payload: Uint8Array): PeerMessage => ({
  kind: 'gossip',
  topic,
  payload,
});

function outdated(evidence: string): LockstepError {
  probe('older copy of the directory found');
  return new LockstepError('DATA_DIRECTORY_OUTDATED', evidence);
}

function diverged(index: Index, leader: MemberId): LockstepError {
  probe('histories differ');
  return new LockstepError('HISTORY_DIVERGED', index, leader);
}
