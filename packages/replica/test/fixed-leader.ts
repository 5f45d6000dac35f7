import type { Index, MemberId, Term } from '@lockstep/model';
import {
  type AppendTask,
  type ConfChange,
  type Configuration,
  type Entry,
  EntryType,
  type Message,
  type ProposeResult,
  type RaftConfig,
  type RaftStatus,
  type ReadContext,
  type ReadState,
  type Ready,
  type Role,
  type SnapshotMeta,
} from '@lockstep/raft';
import type { Engine } from '../src/index.ts';

/**
 * Primary-backup replication, which shares no code with Raft. Member 1 always leads, and sends only
 * what its own disk has, so logs never conflict. Nothing commits while member 1 is down.
 */
export class FixedLeader implements Engine {
  readonly leader = 1;
  role: Role = 'follower';
  term: Term;
  commit: Index;
  lastIndex: Index;
  readonly #config: RaftConfig;
  #configuration: Configuration;
  #durable: Index;
  #delivered: Index;
  #applied: Index;
  #isDirty = false;
  readonly #match = new Map<MemberId, Index>();
  /** The log's last index after each append task, by the task's sequence. */
  readonly #taskEnds: Index[] = [0];
  readonly #entries: Entry[] = [];
  readonly #messages: Message[] = [];
  readonly #reads: ReadState[] = [];
  readonly #lagging: MemberId[] = [];
  #snapshot: SnapshotMeta | undefined;

  constructor(config: RaftConfig) {
    const { hardState, configuration, applied } = config.log.initialState();
    this.#config = config;
    this.#configuration = configuration;
    this.term = Math.max(1, hardState.term);
    this.commit = Math.max(hardState.commit, applied);
    this.lastIndex = this.#durable = config.log.lastIndex();
    this.#delivered = this.#applied = applied;
  }

  tick(): void {
    if (this.#config.id === this.leader && this.role !== 'leader') this.#begin();
    for (const id of this.#followers) this.#replicate(id);
  }

  step(message: Message): void {
    this.#isDirty = true;
    const head = this.#head(message.from);
    if (message.kind === 'append') {
      this.restore(message.entries);
      this.commit = Math.max(this.commit, Math.min(message.commit, this.lastIndex));
      const accepted = { index: this.#durable, reject: false, hintIndex: 0, hintTerm: 0 };
      this.#messages.push({ kind: 'append-response', ...head, ...accepted });
    } else if (message.kind === 'append-response') {
      this.#acknowledged(message.from, message.index);
    } else if (message.kind === 'read-index') {
      const { context } = message;
      this.#messages.push({ kind: 'read-index-response', ...head, context, index: this.#durable });
    } else if (message.kind === 'read-index-response') this.#reads.push(message);
  }

  propose(data: readonly Uint8Array[], type: EntryType = EntryType.Normal): ProposeResult {
    if (this.role !== 'leader') return 'not-leader';
    const { term, lastIndex } = this;
    this.restore(data.map((one, i) => ({ index: lastIndex + 1 + i, term, type, data: one })));
    return 'ok';
  }

  proposeConfiguration(data: Uint8Array): ProposeResult {
    return this.propose([data], EntryType.Configuration);
  }

  applyConfiguration(change: ConfChange | undefined): Configuration {
    this.#configuration = change?.configuration ?? this.#configuration;
    return this.#configuration;
  }

  readIndex(context: ReadContext): void {
    this.#isDirty = true;
    if (this.#config.id === this.leader) this.#reads.push({ context, index: this.#durable });
    else this.#messages.push({ kind: 'read-index', ...this.#head(this.leader), context });
  }

  restore(entries: readonly Entry[]): void {
    this.#isDirty = true;
    for (const entry of entries) {
      if (entry.index !== this.lastIndex + 1) continue;
      this.#entries.push(entry);
      this.lastIndex = entry.index;
    }
  }

  snapshotInstalled(meta: SnapshotMeta): void {
    this.#isDirty = true;
    this.#configuration = meta.configuration;
    this.#delivered = this.#applied = meta.index;
    this.commit = Math.max(this.commit, meta.index);
    if (meta.index <= this.lastIndex) return;
    this.#snapshot = meta;
    this.#entries.length = 0;
    this.lastIndex = meta.index;
  }

  appendDone(sequence: number): void {
    this.#isDirty = true;
    this.#durable = this.#taskEnds[sequence]!;
    if (this.role === 'leader') this.#acknowledged(this.leader, this.#durable);
  }

  appliedTo(index: Index): void {
    this.#isDirty = true;
    this.#applied = index;
  }

  logAvailable(): void {
    this.#isDirty = true;
  }

  abstainThrough(term: Term): void {
    this.term = term;
  }

  /** Declined: no other member can lead. */
  transferLeader(): void {}

  /** The next tick probes that follower anyway. */
  reportSnapshot(): void {}

  hasReady(): boolean {
    return this.#isDirty;
  }

  ready(): Ready {
    this.#isDirty = false;
    const commit = Math.min(this.commit, this.#durable);
    const committed = this.#read(this.#delivered, commit);
    this.#delivered += committed.length;
    return {
      soft: undefined,
      messages: this.#messages.splice(0),
      append: this.#takeAppend(commit),
      committed,
      readStates: this.#reads.splice(0),
      readsDropped: [],
      snapshotsNeeded: this.#lagging.splice(0),
    };
  }

  status(): RaftStatus {
    const { term, role, leader, commit, lastIndex } = this;
    return {
      id: this.#config.id,
      term,
      role,
      leader,
      commit,
      lastIndex,
      vote: 0,
      transferTarget: 0,
      stableIndex: this.#durable,
      applied: this.#applied,
      configuration: this.#configuration,
      peers: this.#followers.map((id) => {
        const match = this.#match.get(id) ?? 0;
        return {
          id,
          match,
          next: match + 1,
          state: 'replicate',
          recentlyActive: true,
          priority: 0,
        };
      }),
    };
  }

  get #followers(): MemberId[] {
    const { voters, learners } = this.#configuration;
    return this.role === 'leader'
      ? [...voters, ...learners].filter((id) => id !== this.leader)
      : [];
  }

  #head(to: MemberId): Pick<Message, 'from' | 'to' | 'term'> {
    return { from: this.#config.id, to, term: this.term };
  }

  #begin(): void {
    const { log, termStart } = this.#config;
    const [last] = this.#read(this.lastIndex - 1, this.lastIndex);
    if (last === undefined && this.lastIndex >= log.firstIndex()) return;
    this.role = 'leader';
    this.propose([termStart(last, false)], EntryType.TermStart);
  }

  #read(after: Index, last: Index): readonly Entry[] {
    const { log, appendBytesMax } = this.#config;
    const entries = after < last ? log.entries(after + 1, last + 1, appendBytesMax) : [];
    return typeof entries === 'string' ? [] : entries;
  }

  #replicate(to: MemberId): void {
    this.#isDirty = true;
    const prevIndex = this.#match.get(to) ?? this.#durable;
    if (prevIndex + 1 < this.#config.log.firstIndex()) this.#lagging.push(to);
    const entries = this.#read(prevIndex, this.#durable);
    const body = { prevIndex, prevTerm: this.term, entries, commit: this.commit, readRound: 0 };
    this.#messages.push({ kind: 'append', ...this.#head(to), ...body });
  }

  #acknowledged(by: MemberId, index: Index): void {
    this.#match.set(by, index);
    const matches = this.#configuration.voters.map((id) => this.#match.get(id) ?? 0);
    this.commit = Math.max(this.commit, matches.sort((a, b) => b - a)[matches.length >> 1]!);
  }

  #takeAppend(commit: Index): AppendTask | undefined {
    const [entries, snapshot] = [this.#entries.splice(0), this.#snapshot];
    if (entries.length === 0 && snapshot === undefined) return undefined;
    this.#snapshot = undefined;
    const sequence = this.#taskEnds.push(this.lastIndex) - 1;
    const hardState = { term: this.term, vote: 0, commit };
    return { sequence, entries, snapshot, hardState, mustSync: true, after: [] };
  }
}
