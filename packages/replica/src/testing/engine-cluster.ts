// Drives engines as the replica's loop does, and checks the safety of all that they put out.
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { type Index, type MemberId, type Term, utf8Bytes, utf8Text } from '@lockstep/model';
import {
  type AppendTask,
  type Configuration,
  type Entry,
  EntryType,
  MemoryLog,
  type Message,
  type RaftConfig,
  type Ready,
} from '@lockstep/raft';
import type { CreateEngine, Engine } from '../engine.ts';
import { DEFAULT_TUNING } from '../options.ts';
import { assertSynced, Promises } from './engine-promises.ts';

export const VOTERS: Configuration = {
  voters: [1, 2, 3],
  votersOutgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
};
const ELECTION_TICKS = 10;

export class EngineMember {
  readonly id: MemberId;
  readonly log: MemoryLog;
  engine!: Engine;
  incarnation = 0;
  applied: Index = 0;
  commit: Index = 0;
  unwritten: AppendTask[] = [];
  isDiskStalled = false;
  isIsolated = false;
  answeredReads = 0;

  constructor(id: MemberId, configuration: Configuration) {
    this.id = id;
    this.log = new MemoryLog(configuration);
  }
}

export class EngineCluster {
  readonly members: readonly EngineMember[];
  /** Every entry that any member has applied, in order. */
  readonly committed: Entry[] = [];
  readonly snapshotsNeeded = new Set<MemberId>();
  readonly #createEngine: CreateEngine;
  #draws = 0;
  readonly #leaders = new Map<Term, MemberId>();
  /** How much was committed when each read began, by its counter. */
  readonly #readFloors: Index[] = [0];
  /** The messages that are on their way. */
  readonly network: Message[] = [];
  readonly #promises = new Promises();
  readonly #settings: Partial<RaftConfig>;
  /** The term in which each entry of `committed` was first applied. */
  readonly #commitTerms: Term[] = [];

  constructor(createEngine: CreateEngine, size = 3, settings: Partial<RaftConfig> = {}) {
    const voters = Array.from({ length: size }, (_, i) => i + 1);
    this.members = voters.map((id) => new EngineMember(id, { ...VOTERS, voters }));
    this.#settings = settings;
    this.#createEngine = createEngine;
    for (const member of this.members) this.restart(member);
    this.run();
  }

  get leader(): EngineMember {
    const leaders = this.members.filter(({ engine }) => engine.role === 'leader');
    assert.equal(leaders.length, 1, 'one member must lead');
    return leaders[0]!;
  }

  get followers(): EngineMember[] {
    return this.members.filter((member) => member !== this.leader);
  }

  /** Loses everything that is not on the member's disk. */
  restart(member: EngineMember): void {
    member.unwritten = [];
    member.commit = 0;
    member.applied = member.log.initialState().applied;
    member.engine = this.#createEngine({
      ...DEFAULT_TUNING,
      id: member.id,
      incarnation: ++member.incarnation,
      log: member.log,
      electionTicks: ELECTION_TICKS,
      heartbeatTicks: 1,
      // The same numbers in every run, so that a failure repeats.
      random: () =>
        createHash('sha256')
          .update(`${this.#draws++}`)
          .digest()
          .readUInt32LE(),
      termStart: (last) => utf8Bytes(`after ${last?.index ?? 0}`),
      mayCampaign: () => true,
      mayVote: () => true,
      takesNotices: () => true,
      ...this.#settings,
    });
    // The replica stamps entries as soon as it leads, by a clock that `termStart` sets.
    assert.notEqual(member.engine.role, 'leader', 'a member leads before `termStart`');
  }

  read({ id, incarnation, engine }: EngineMember): void {
    const counter = this.#readFloors.push(this.committed.length) - 1;
    engine.readIndex({ member: id, incarnation, counter });
  }

  /** The proposals that a member has applied. */
  textsOf({ applied }: EngineMember): string[] {
    const entries = this.committed.slice(0, applied);
    return entries
      .filter(({ type }) => type === EntryType.Normal)
      .map(({ data }) => utf8Text(data));
  }

  /** Runs for several election timeouts. The clock of `frozen` does not advance. */
  run(frozen?: EngineMember): void {
    for (let round = 0; round < 40 * ELECTION_TICKS; round++) {
      for (const message of this.network.splice(0)) {
        const [from, to] = [this.members[message.from - 1]!, this.members[message.to - 1]!];
        if (from === to || !(from.isIsolated || to.isIsolated)) to.engine.step(message);
      }
      for (const member of this.members) {
        if (round % 4 === 0 && member !== frozen) member.engine.tick();
        member.engine.sendDeferred?.();
        this.iterate(member);
      }
    }
  }

  /** Writes up to `writes` tasks to the member's disk, and does the engine's work. */
  iterate(member: EngineMember, writes = Number.POSITIVE_INFINITY): void {
    const { id, engine, log } = member;
    for (const task of member.isDiskStalled ? [] : member.unwritten.splice(0, writes)) {
      assertSynced(task, log);
      log.write(task);
      engine.appendDone(task.sequence);
      this.#send(member, task.after);
    }
    for (let count = 0; engine.hasReady(); count++) {
      assert(count < 1000, 'the work never ends');
      this.#work(member, engine.ready());
    }
    if (engine.commit !== member.commit) this.#noteCommit(member);
    if (engine.role !== 'leader') return;
    if (!this.#leaders.has(engine.term)) this.#assertComplete(member);
    assert.equal(this.#leaders.get(engine.term) ?? id, id, 'a term has two leaders');
    this.#leaders.set(engine.term, id);
  }

  #noteCommit(member: EngineMember): void {
    const { commit, role, term } = member.engine;
    assert(commit > member.commit, 'the commit index goes back');
    const holders = this.members.filter(({ log }) => log.lastIndex() >= commit);
    assert(holders.length > this.members.length / 2, 'an entry is not on a majority of disks');
    // Raft §5.4.2: a later leader may replace an old entry although a majority has it.
    const own = member.log.term(commit) ?? term;
    const isFinal = own === term || this.members.every(({ log }) => log.term(commit) === own);
    const isUnwritten = member.unwritten.some(({ entries }) =>
      entries.some(({ index }) => index <= commit),
    );
    assert(role !== 'leader' || isFinal || isUnwritten, 'an old entry is committed by counting');
    member.commit = commit;
  }

  /** Raft §5.4: a new leader has every entry that was committed in an earlier term. */
  #assertComplete({ engine, log, unwritten }: EngineMember): void {
    const last = this.committed.findLast((_, i) => this.#commitTerms[i]! < engine.term);
    if (last === undefined || last.index < log.firstIndex()) return;
    const entries = unwritten.flatMap((task) => task.entries);
    const term = entries.findLast(({ index }) => index === last.index)?.term;
    assert.equal(term ?? log.term(last.index), last.term, 'a leader lacks a committed entry');
  }

  #send({ log }: EngineMember, messages: readonly Message[]): void {
    for (const message of messages) this.#promises.check(message, log);
    this.network.push(...messages);
  }

  #work(member: EngineMember, ready: Ready): void {
    this.#send(member, ready.messages);
    if (ready.append !== undefined) member.unwritten.push(ready.append);
    for (const entry of ready.committed) this.#apply(member, entry);
    for (const id of ready.snapshotsNeeded) this.snapshotsNeeded.add(id);
    for (const { context, index } of ready.readStates) {
      assert(index >= this.#readFloors[context.counter]!, 'a read is stale');
      member.answeredReads++;
    }
  }

  #apply(member: EngineMember, entry: Entry): void {
    const { index, term, type, data } = entry;
    const holders = this.members.filter(
      ({ log }) => index < log.firstIndex() || log.term(index) === term,
    );
    assert.equal(index, ++member.applied, 'an entry is out of order');
    assert(holders.includes(member), 'an entry is not on the local disk');
    assert(holders.length > this.members.length / 2, 'an entry is not on a majority of disks');
    this.committed[index - 1] ??= entry;
    this.#commitTerms[index - 1] ??= member.engine.term;
    assert.deepEqual(entry, this.committed[index - 1], 'members disagree');
    if (type === EntryType.Configuration) {
      member.engine.applyConfiguration({ configuration: JSON.parse(utf8Text(data)) });
    }
    member.engine.appliedTo(index);
  }
}
