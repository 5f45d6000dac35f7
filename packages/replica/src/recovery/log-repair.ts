import {
  BinaryFormatError,
  copyBytes,
  type Index,
  invariant,
  LockstepError,
  type MemberId,
  NO_MEMBER,
  probe,
  type Term,
} from '@lockstep/model';
import type { Entry, LogReader, Message, SnapshotMeta } from '@lockstep/raft';
import type { Salvage } from '@lockstep/storage';
import type { SnapshotMessage } from '@lockstep/transport';
import type { Consensus, Host, Peers } from '../host.ts';
import { isOnlyVoter, membersOf } from '../membership/next-configuration.ts';
import {
  decodeRepair,
  encodeRepair,
  LOG_REPAIR,
  type RepairAnswer,
  type TermRun,
} from './log-repair-message.ts';
import type { Recovered } from './recovery.ts';
import { RepairResponder } from './repair-responder.ts';

/** Term runs per request. More would hardly help to find a common entry. */
const RUNS_MAX = 64;
/** Election timeouts within which the leader, or all others, must have answered. */
const PATIENCE_ELECTIONS = 4;

interface Gap {
  readonly first: Index;
  readonly last: Index;
}

/** The first range of indexes from `from` on that the salvage lacks, if any. */
export function gapIn({ entries, last }: Salvage, from: Index): Gap | undefined {
  let first = from;
  while (first <= last && entries.has(first)) first += 1;
  if (first > last) return undefined;
  let end = first;
  while (end < last && !entries.has(end + 1)) end += 1;
  return { first, last: end };
}

/**
 * True if the salvaged log had another entry at the checkpoint's index. Its later entries were then
 * never committed, and must not follow the checkpoint (Raft §5.3, log matching).
 */
function contradicts(
  { from, entries }: Salvage,
  log: LogReader,
  checkpoint: SnapshotMeta,
): boolean {
  const { index, term } = checkpoint;
  const own = index < from ? log.term(index) : entries.get(index)?.term;
  if (own !== undefined) return own !== term;
  // That entry is lost, but terms never fall along a log.
  return [...entries.values()].some((one) =>
    one.index < index ? one.term > term : one.term < term,
  );
}

type RepairHost = Host & Consensus & Peers;

/**
 * Repairs a log that is damaged in the middle (protocol-aware recovery, FAST'18). Lost entries that
 * the checkpoint does not cover are fetched from members that certainly had the same log.
 *
 * Raft is paused meanwhile, because its first write would discard the intact entries after the
 * damage. If no peer has the entries, the leader's log replaces them. Without a leader the member
 * waits, and stops once every voter has reported them lost.
 */
export class LogRepair {
  readonly #host: RepairHost;
  readonly #recovered: Recovered;
  readonly #responder: RepairResponder;
  /** Grows as peers supply entries. Undefined if there is nothing left to repair. */
  #salvage: Salvage | undefined;
  readonly #entries: Map<Index, Entry>;
  /** First index that must be restored. */
  readonly #start: Index;
  readonly #answers = new Map<MemberId, RepairAnswer>();
  #leader: MemberId = NO_MEMBER;
  #askedMs = Number.NEGATIVE_INFINITY;
  #movedMs: number;

  constructor(host: RepairHost, recovered: Recovered) {
    this.#host = host;
    this.#recovered = recovered;
    const { salvage } = recovered.logState;
    const checkpoint = recovered.installed ?? recovered.position;
    this.#start = Math.max(salvage?.from ?? 0, checkpoint.index + 1);
    this.#entries = new Map(salvage?.entries);
    // Entries that the checkpoint covers are not needed.
    const isNeeded =
      salvage !== undefined &&
      salvage.last > checkpoint.index &&
      !contradicts(salvage, recovered.log, checkpoint);
    this.#salvage = isNeeded ? { ...salvage, entries: this.#entries } : undefined;
    this.#movedMs = host.nowMs;
    this.#responder = new RepairResponder(recovered.log, () => this.#salvage);
  }

  /** Raft is paused while this is true. */
  get pending(): boolean {
    return this.#salvage !== undefined;
  }

  get missing(): string {
    const gap = this.#gap;
    return gap === undefined ? '' : `entries ${gap.first} to ${gap.last} are missing`;
  }

  start(): void {
    if (!this.pending) {
      this.#release(this.#recovered.logState.salvage);
      return;
    }
    const { damage } = this.#recovered.logState;
    this.#say(`${damage?.file} is damaged at offset ${damage?.offset}: ${damage?.reason}`);
    if (this.#gap === undefined) this.#finish();
    else this.#say(this.missing);
  }

  /** Once per tick while pending. */
  tick(nowMs: number): void {
    const { electionMs } = this.#host.settings;
    if (this.#hasGivenUp(nowMs)) return;
    if (nowMs - this.#askedMs < electionMs / 2) return;
    this.#ask();
  }

  /** A long frame is arriving. While Raft is paused, that is an answer. */
  advanced(nowMs: number): void {
    this.#askedMs = nowMs;
    this.#movedMs = nowMs;
  }

  /**
   * Stops a member with a damaged log before it elects itself as the only voter. It learns only
   * from its checkpoint or by applying its log that the other voters were removed.
   */
  checkCampaign(): void {
    const { engine, configuration, settings } = this.#host;
    if (engine.role !== 'candidate' || !isOnlyVoter(configuration, settings.member)) return;
    const { file = '?', offset = 0, reason = '?' } = this.#recovered.logState.damage ?? {};
    throw new LockstepError('LOG_DAMAGED', file, offset, reason);
  }

  /** True if the message must be withheld from Raft. */
  holds(from: MemberId, message: Message | SnapshotMessage): boolean {
    if (!this.pending) return false;
    if (message.kind === 'snapshot-begin') {
      this.#abandon(`member ${from} is sending a snapshot`);
      return false;
    }
    if (message.kind !== 'append' && message.kind !== 'heartbeat') return true;
    const { engine, outbox, nowMs } = this.#host;
    if (message.term < engine.term) {
      // Answer as Raft would, so that a stale leader learns of the later term and steps down.
      const answer = { from: message.to, to: from, term: engine.term, readRound: 0 };
      outbox.add(from, { kind: 'heartbeat-response', ...answer });
    } else if (this.#leader !== from) {
      this.#leader = from;
      this.#movedMs = nowMs;
    }
    return true;
  }

  /** Handles a peer's repair request or answer. */
  received(from: MemberId, payload: Uint8Array): void {
    let message: ReturnType<typeof decodeRepair>;
    try {
      message = decodeRepair(payload);
    } catch (error) {
      if (!(error instanceof BinaryFormatError)) throw error;
      this.#say(`message of member ${from} is malformed: ${error.message}`);
      return;
    }
    if (message.kind === 'answer') {
      this.#answered(from, message);
      return;
    }
    const answer = this.#responder.answer(message, !this.pending && this.#recovered.trust.mayVote);
    if (answer === undefined) return;
    if (answer.entries.length > 0) probe('log entries lent');
    this.#send(from, encodeRepair(answer));
  }

  get #gap(): Gap | undefined {
    return this.#salvage === undefined ? undefined : gapIn(this.#salvage, this.#start);
  }

  /** Asks every member, or only the one that is known to have entries. */
  #ask(supplier?: MemberId): void {
    this.#askedMs = this.#host.nowMs;
    const gap = this.#gap;
    if (gap === undefined) return;
    const request = {
      kind: 'request' as const,
      ...gap,
      term: this.#termOf(gap),
      known: this.#runsBehind(gap.last),
    };
    const payload = encodeRepair(request);
    const asked = supplier === undefined ? membersOf(this.#host.configuration) : [supplier];
    for (const id of asked) {
      if (id !== this.#host.settings.member && this.#host.isLinked(id)) this.#send(id, payload);
    }
  }

  #send(to: MemberId, payload: Uint8Array): void {
    this.#host.outbox.add(to, { kind: 'gossip', topic: LOG_REPAIR, payload });
    this.#host.wake();
  }

  #termAt(index: Index): Term | undefined {
    if (index >= this.#start) return this.#entries.get(index)?.term;
    const { installed, position, log } = this.#recovered;
    const checkpoint = installed ?? position;
    return index === checkpoint.index ? checkpoint.term : log.term(index);
  }

  /** The term of all lost entries, when those around them have the same; else 0. */
  #termOf({ first, last }: Gap): Term {
    const before = this.#termAt(first - 1);
    return before !== undefined && before === this.#termAt(last + 1) ? before : 0;
  }

  #runsBehind(index: Index): TermRun[] {
    const runs: { first: Index; last: Index; term: Term }[] = [];
    const end = this.#salvage!.last;
    for (let at = index + 1; at <= end && runs.length < RUNS_MAX; at++) {
      const term = this.#termAt(at);
      if (term === undefined) continue;
      const run = runs.at(-1);
      if (run?.term === term && run.last === at - 1) run.last = at;
      else runs.push({ first: at, last: at, term });
    }
    return runs;
  }

  #answered(from: MemberId, answer: RepairAnswer): void {
    const gap = this.#gap;
    if (gap === undefined || answer.first !== gap.first || answer.last !== gap.last) return;
    const lowest = this.#termAt(gap.first - 1) ?? 0;
    const highest = this.#termAt(gap.last + 1) ?? this.#host.engine.term;
    const isPossible = answer.entries.every(
      ({ index, term }) =>
        index >= gap.first && index <= gap.last && term >= lowest && term <= highest,
    );
    if (!isPossible) {
      this.#say(`member ${from} sent entries that do not match this log; ignoring them`);
      return;
    }
    if (answer.entries.length === 0) {
      this.#answers.set(from, answer);
      return;
    }
    for (const entry of answer.entries) {
      this.#entries.set(entry.index, { ...entry, data: copyBytes(entry.data) });
    }
    this.#say(
      `member ${from} sent ${answer.entries.length} of entries ${gap.first} to ${gap.last}`,
    );
    this.#answers.clear();
    this.#movedMs = this.#host.nowMs;
    if (this.#gap === undefined) this.#finish();
    else this.#ask(from);
  }

  /** Lets the leader replace entries that no peer has. Without a leader, stops if all lack them. */
  #hasGivenUp(nowMs: number): boolean {
    const { settings, configuration } = this.#host;
    const isLate = nowMs - this.#movedMs > PATIENCE_ELECTIONS * settings.electionMs;
    if (this.#leader !== NO_MEMBER) {
      const answer = this.#answers.get(this.#leader);
      if (answer === undefined && !isLate) return false;
      this.#abandon(
        `the leader, member ${this.#leader}, cannot supply them: ${answer?.reason ?? '?'}`,
      );
      return true;
    }
    const others = configuration.voters.filter((id) => id !== settings.member);
    const answers = others.map((id) => this.#answers.get(id));
    if (!isLate || answers.includes(undefined)) return false;
    // Enough members have an intact log to elect a leader.
    if (answers.filter((answer) => answer!.isTrusted).length * 2 > configuration.voters.length) {
      return false;
    }
    this.#stop(others);
    return true;
  }

  #stop(others: readonly MemberId[]): void {
    const { file = '?', offset = 0, reason = '?' } = this.#recovered.logState.damage ?? {};
    const said = others.map((id) => `member ${id}: ${this.#answers.get(id)?.reason}`).join(', ');
    const { first, last } = this.#gap!;
    probe('lost log entries are nowhere');
    this.#host.fatal(new LockstepError('LOG_LOST', first, last, file, offset, reason, said));
  }

  /** Restores the entries. One record, the first after the damage, makes the repair durable. */
  #finish(): void {
    const { engine } = this.#host;
    invariant(this.#gap === undefined, 'a repair ends while entries are missing');
    const salvage = this.#salvage!;
    this.#salvage = undefined;
    this.#release(salvage);
    const entries: Entry[] = [];
    for (let index = Math.max(this.#start, engine.commit + 1); index <= salvage.last; index++) {
      entries.push(this.#entries.get(index)!);
    }
    engine.restore(entries);
    this.#entries.clear();
    probe('log repaired');
    this.#say(`entries ${this.#start} to ${salvage.last} are repaired`);
  }

  /** Resumes Raft. The member may vote if only entries were lost and all are recovered. */
  #release(whole: Salvage | undefined): void {
    const { installed, trust, log } = this.#recovered;
    if (whole?.isComplete === true) {
      trust.mayVote = true;
      log.repaired();
    }
    if (installed !== undefined) this.#host.engine.snapshotInstalled(installed);
    this.#host.wake();
  }

  /** Discards everything after the damage. The leader's log replaces it. */
  #abandon(reason: string): void {
    this.#say(`${this.missing}: ${reason}; the leader's log replaces all later entries`);
    this.#salvage = undefined;
    this.#entries.clear();
    probe('log repair left to the leader');
    this.#release(undefined);
  }

  #say(text: string): void {
    this.#host.options.log?.(`log repair: ${text}`);
  }
}
