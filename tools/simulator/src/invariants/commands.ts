import type { Incarnation, Index, LockstepError, MemberId, Sequence } from '@lockstep/model';
import type { CommandWaiter, MemberReplica, ReadIndexWaiter, Replica } from '@lockstep/replica';
import type { CommandOutcome } from '@lockstep/state-machine';
import type { SimNode } from '../node.ts';
import type { Stream } from '../seed.ts';
import type { Settings } from '../settings.ts';
import type { World } from '../world.ts';
import type { CanonicalResult, History } from './history.ts';
import { UNDONE } from './history.ts';
import { WatchedReplica } from './watched-replica.ts';

type CommandSettings = Pick<Settings, 'isAlwaysIdle' | 'setsFirstLevel' | 'unhurriedShare'>;

interface Submission {
  readonly key: string;
  readonly node: SimNode;
  /** Ordinal of the newest result acknowledged anywhere when this was submitted. */
  readonly floor: number;
  settled: boolean;
}

/** The last sequence number applied for a member's incarnation. */
interface OriginProgress {
  incarnation: Incarnation;
  sequence: Sequence;
}

/**
 * Checks the guarantees for commands. Each applies at most once, in its origin's order. An
 * acknowledged command is in the history, after everything acknowledged before its submission. A
 * definitely refused command never applies. A read index covers everything acknowledged before it.
 * Every waiter is called once.
 */
export class Commands {
  readonly #world: World;
  readonly #settings: CommandSettings;
  readonly #stream: Stream;
  readonly #history: History;
  readonly #progress = new Map<MemberId, OriginProgress>();
  /** Commands that were reported as definitely not applied. */
  readonly #refused = new Set<string>();
  readonly #open = new Set<Submission>();
  readonly #openReads = new Map<() => boolean, SimNode>();
  #ackedOrdinal = -1;
  #ackedIndex: Index = 0;
  readonly removed = new Set<MemberId>();
  acknowledged = 0;
  refused = 0;
  unknown = 0;
  readIndexes = 0;
  /** Called when a member has reached a read index. */
  onRead: ((replica: MemberReplica) => void) | undefined;

  constructor(world: World, history: History, settings: CommandSettings = {}) {
    this.#settings = settings;
    this.#stream = world.stream('unhurried commands');
    this.#world = world;
    this.#history = history;
    history.listeners.push({ result: (key, outcome, at) => this.#applied(key, outcome, at) });
  }

  /** Waiters of running processes that have not been called yet. */
  get waiting(): number {
    return this.#open.size + this.#openReads.size;
  }

  submit(
    node: SimNode,
    replica: MemberReplica,
    command: Uint8Array,
    done: (outcome: CommandOutcome | undefined) => void,
  ): Sequence {
    return this.#submit(node, replica, command, {
      applied: done,
      failed: () => done(undefined),
    });
  }

  readIndex(node: SimNode, replica: MemberReplica, reached: () => void, failed: () => void): void {
    this.#readIndex(node, replica, { reached, failed });
  }

  /** Wraps the replica for a member's adapters, so that their commands and reads are checked. */
  watched(node: SimNode, replica: MemberReplica): Replica {
    // The member's scheduler submits its flows' commands to the member itself.
    const submit = replica.submit.bind(replica);
    replica.submit = (command, waiter, deferred) =>
      waiter !== undefined && 'flow' in waiter
        ? this.#submit(node, replica, command, waiter, deferred)
        : submit(command, waiter, deferred);
    return new WatchedReplica(replica, {
      reportsJoining: this.#settings.setsFirstLevel === true,
      isAlwaysIdle: this.#settings.isAlwaysIdle === true,
      submit: (...submission) => this.#submit(node, replica, ...submission),
      readIndex: (waiter) => this.#readIndex(node, replica, waiter),
    });
  }

  #submit(
    node: SimNode,
    replica: MemberReplica,
    command: Uint8Array,
    waiter: CommandWaiter,
    deferred = false,
  ): Sequence {
    const { life } = node;
    const { incarnation } = replica;
    const submission = {
      key: '',
      node,
      floor: this.#ackedOrdinal,
      settled: false,
    };
    this.#open.add(submission);
    const watched: CommandWaiter = {
      caller: waiter.caller,
      renumbered: (sequence) => {
        this.#markNeverApplied(submission, 'renumbered');
        submission.key = `${node.id}/${replica.incarnation}/${sequence}`;
        waiter.renumbered?.(sequence);
      },
      applied: (outcome) => {
        if (!life.alive || !this.#settle(submission)) return;
        this.#acknowledge(submission, outcome);
        waiter.applied(outcome);
      },
      failed: (error) => {
        if (!life.alive || !this.#settle(submission)) return;
        this.#fail(submission, error);
        waiter.failed(error);
      },
    };
    const waits = deferred || this.#stream.chance(this.#settings.unhurriedShare ?? 0);
    const sequence = replica.submit(command, watched, waits);
    if (!life.alive) this.#open.delete(submission);
    if (sequence !== 0) submission.key = `${node.id}/${incarnation}/${sequence}`;
    return sequence;
  }

  #readIndex(node: SimNode, replica: MemberReplica, waiter: ReadIndexWaiter): void {
    const { life } = node;
    const floor = this.#ackedIndex;
    let settled = false;
    const settle = (): boolean => {
      if (!life.alive) return false;
      if (settled) this.#world.fail('WaiterOnce', `a read index of member ${node.id} ends twice`);
      settled = true;
      this.#openReads.delete(settle);
      return true;
    };
    this.#openReads.set(settle, node);
    replica.readIndex({
      reached: (times) => {
        if (!settle()) return;
        this.readIndexes += 1;
        this.onRead?.(replica);
        const { appliedIndex } = replica.state;
        if (appliedIndex < floor) {
          const what = `at index ${appliedIndex}, acknowledged was ${floor}`;
          this.#world.fail(
            'LinearizableRead',
            `a read index of member ${node.id} is reached ${what}`,
          );
        }
        waiter.reached(times);
      },
      failed: (error) => {
        if (settle()) waiter.failed(error);
      },
    });
  }

  /** Drops the waiters of a process that has ended. */
  ended(node: SimNode): void {
    for (const submission of this.#open) {
      if (submission.node === node) this.#open.delete(submission);
    }
    for (const [read, at] of this.#openReads) {
      if (at === node) this.#openReads.delete(read);
    }
  }

  /** NoAckedLoss: a member at index `applied` has every acknowledged command. */
  checkKept(applied: Index): void {
    if (applied < this.#ackedIndex) {
      const what = `${this.#ackedIndex} was acknowledged, the cluster is at ${applied}`;
      this.#world.fail('NoAckedLoss', what);
    }
  }

  #settle(submission: Submission): boolean {
    if (submission.settled) {
      this.#world.fail('WaiterOnce', `command ${submission.key} is answered twice`);
      return false;
    }
    submission.settled = true;
    this.#open.delete(submission);
    return true;
  }

  #acknowledge(submission: Submission, outcome: CommandOutcome): void {
    const { key, floor } = submission;
    if (outcome.kind === 'void' && !UNDONE.includes(outcome.reason)) return;
    const at = this.#history.resultOf(key);
    if (at === undefined) {
      this.#world.fail('NoAckedLoss', `command ${key} is acknowledged but not applied`);
      return;
    }
    if (at.ordinal <= floor) {
      const what = `result ${at.ordinal}, ${floor} was acknowledged before it was submitted`;
      this.#world.fail('LinearizableWrite', `command ${key} is ${what}`);
    }
    this.acknowledged += 1;
    this.#ackedOrdinal = Math.max(this.#ackedOrdinal, at.ordinal);
    this.#ackedIndex = Math.max(this.#ackedIndex, at.index);
  }

  #fail(submission: Submission, error: LockstepError): void {
    if (error.outcome === 'unknown') {
      this.unknown += 1;
      return;
    }
    this.refused += 1;
    this.#markNeverApplied(submission, error.code);
  }

  #markNeverApplied({ key, node }: Submission, why: string): void {
    // A wiped member reuses sequence numbers, so its keys can match its predecessor's commands.
    if (key === '' || node.isWiped) return;
    this.#refused.add(key);
    if (this.#history.resultOf(key) !== undefined) {
      this.#world.fail('FailedForCertain', `command ${key} failed (${why}) but applied`);
    }
  }

  #applied(key: string, outcome: CommandOutcome, _at: CanonicalResult): void {
    const [member, incarnation, sequence] = key.split('/').map(Number) as [number, number, number];
    if (sequence === 0) return;
    if (outcome.kind === 'done' && this.#refused.has(key)) {
      this.#world.fail('FailedForCertain', `command ${key} applies after it failed for certain`);
    }
    const skipped = ['duplicate', 'gap', 'old-incarnation'];
    if (outcome.kind === 'void' && skipped.includes(outcome.reason)) return;
    const last = this.#progress.get(member) ?? { incarnation: 0, sequence: 0 };
    const follows =
      incarnation === last.incarnation
        ? sequence === last.sequence + 1
        : incarnation > last.incarnation && sequence === 1;
    // The hello of a removed member, or of too old a release, changes nothing and can be repeated.
    const isHello = sequence === 1 && incarnation === last.incarnation;
    const isTooOld = outcome.kind === 'done' && outcome.result === 'too-old';
    if (!follows && !(isHello && (isTooOld || this.removed.has(member)))) {
      const what = `${key} applies behind ${last.incarnation}/${last.sequence}`;
      this.#world.fail('OnceAndInOrder', what);
    }
    this.#progress.set(member, { incarnation, sequence });
  }
}
