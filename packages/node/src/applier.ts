// Applies committed entries to the user's state and to the table of members.
import type { Index, Term } from '@lockstep/model';
import { Queue } from '@lockstep/model';
import { type Entry, EntryType, type Raft } from '@lockstep/raft';
import { type Batch, changeOf, decodeBatch } from './batch.ts';
import { NodeError } from './errors.ts';
import { applyAll } from './machine.ts';
import { applyChange, type Members } from './members.ts';
import type { Settings, StateMachine } from './options.ts';
import type { Proposals } from './proposals.ts';
import type { SnapshotHeader } from './snapshot-file.ts';

/** Apply yields to the event loop between entries after this long. */
const SLICE_MS = 5;
/** What an entry costs in the log besides its data. */
const OVERHEAD_BYTES = 64;

/** The result of a change of members. `declined`: it would have endangered the quorum. */
export type ChangeResult = 'done' | 'declined' | { readonly refusal: string };

export class Applier {
  readonly members: Members = new Map();
  index: Index = 0;
  term: Term = 0;
  /** The size of all entries that this process has applied, except comparisons. */
  bytes = 0;
  /** While the user's state is read for a snapshot, or replaced by one. */
  isPaused = false;
  /** Nothing after this index is applied until the state there has been hashed. */
  heldAt: Index | undefined;
  readonly #raft: Raft;
  readonly #machine: StateMachine<unknown>;
  readonly #proposals: Proposals;
  readonly #membersChanged: () => void;
  readonly #compare: (index: Index, isOwn: boolean) => void;
  /** Raft bounds it: it delivers no more while `committedBytesMax` are unapplied. */
  readonly #committed = new Queue<Entry>();

  constructor(
    { peers }: Settings,
    raft: Raft,
    machine: StateMachine<unknown>,
    proposals: Proposals,
    membersChanged: () => void,
    compare: (index: Index, isOwn: boolean) => void,
  ) {
    for (const [id, address] of peers) this.members.set(id, { id, address });
    this.#raft = raft;
    this.#machine = machine;
    this.#proposals = proposals;
    this.#membersChanged = membersChanged;
    this.#compare = compare;
  }

  get hasWork(): boolean {
    return !this.isPaused && this.heldAt !== this.index && this.#committed.length > 0;
  }

  add(entries: readonly Entry[]): void {
    for (const entry of entries) this.#committed.push(entry);
  }

  run(): void {
    const endMs = performance.now() + SLICE_MS;
    while (this.hasWork) {
      this.#apply(this.#committed.shift()!);
      if (this.hasWork && performance.now() > endMs) return;
    }
  }

  /** Call once the user's state is that of the snapshot. */
  skipTo({ meta, members }: SnapshotHeader): void {
    this.index = meta.index;
    this.term = meta.term;
    this.members.clear();
    for (const member of members) this.members.set(member.id, member);
    while ((this.#committed.first?.index ?? Number.POSITIVE_INFINITY) <= meta.index) {
      this.#committed.shift();
    }
    // At a start, the log may already begin after the snapshot.
    if (meta.index > this.#raft.status().applied) this.#raft.snapshotInstalled(meta);
    this.#proposals.skipTo(meta.term);
    this.#membersChanged();
  }

  #apply({ index, term, type, data }: Entry): void {
    if (term > this.term) this.#proposals.enterTerm(term);
    const batch = type === EntryType.TermStart ? undefined : decodeBatch(data);
    const isOwn =
      batch !== undefined && this.#proposals.applied(batch, this.#run(batch, type, index));
    this.index = index;
    this.term = term;
    this.#raft.appliedTo(index);
    // A snapshot causes a comparison, so a comparison must not cause a snapshot.
    if (batch?.commands.length === 0) this.#compare(index, isOwn);
    else this.bytes += data.length + OVERHEAD_BYTES;
    if (type === EntryType.Configuration) this.#membersChanged();
  }

  #run(batch: Batch, type: EntryType, index: Index): unknown[] {
    if (batch.isChange) return [this.#change(batch, type)];
    return applyAll(this.#machine, batch.commands, () => `entry ${index}`);
  }

  #change(batch: Batch, type: EntryType): ChangeResult {
    if (type !== EntryType.Configuration) return 'declined';
    const next = applyChange(this.members, this.#raft.status().configuration, changeOf(batch));
    if (next === undefined) {
      throw new NodeError('WRONG_DIRECTORY', 'the log has an unknown change: upgrade this member');
    }
    const isRefused = typeof next === 'string';
    this.#raft.applyConfiguration(isRefused ? undefined : { configuration: next });
    return isRefused ? { refusal: next } : 'done';
  }
}
