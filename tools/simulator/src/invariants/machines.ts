import type { ByteString, LogEntry } from '@lockstep/model';
import { toByteString } from '@lockstep/model';
import type { ApplySink, CheckpointSink, StateMachine } from '@lockstep/state-machine';
import { FEATURE_LEVEL } from '@lockstep/state-machine';
import type { SimNode } from '../node.ts';
import type { Stream } from '../seed.ts';
import type { Settings } from '../settings.ts';
import type { Life, World } from '../world.ts';
import { checkBridgedWaiters } from './bridged-locks.ts';
import type { History, HistoryCursor } from './history.ts';
import { LeaseLifts } from './lifts.ts';
import { checkLockQueues } from './lock-queues.ts';
import type { Logs } from './logs.ts';
import { ReloadedMachine, recorder } from './reload.ts';
import type { Streams } from './streams.ts';

const RELOAD_SHARE = 0.01;
/** Limits the cost of reload checks to this many loaded records per entry, on average. */
const RELOAD_RECORDS = 5;

export interface MachineWatchOptions {
  readonly world: World;
  readonly settings: Settings;
  readonly history: History;
  readonly logs: Logs;
  readonly streams: Streams;
  readonly stream: Stream;
}

/** Feeds what a state machine applies to the history, and sometimes checks a reloaded copy. */
export class MachineWatch {
  readonly checkpoint = new Map<ByteString, Uint8Array>();
  readonly #options: MachineWatchOptions;
  readonly #node: SimNode;
  readonly #life: Life;
  #reloaded: ReloadedMachine | undefined;

  constructor(options: MachineWatchOptions, node: SimNode, life: Life) {
    this.#options = options;
    this.#node = node;
    this.#life = life;
  }

  /** Keeps a copy of the checkpoint as the machine writes it. */
  sink(checkpoint: CheckpointSink): CheckpointSink {
    return {
      set: (prefix, key, value) => {
        if (value === undefined) this.checkpoint.delete(prefix + key);
        else this.checkpoint.set(prefix + key, value);
        checkpoint.set(prefix, key, value);
      },
      postpone: (rows) => checkpoint.postpone?.(rows),
    };
  }

  attach(machine: StateMachine): StateMachine {
    const { history, world, settings } = this.#options;
    const who = `member ${this.#node.id}`;
    const lifts = new LeaseLifts(world, settings.electionMs);
    const load = machine.load.bind(machine);
    const loaded = machine.loaded.bind(machine);
    const begin = machine.begin.bind(machine);
    const next = machine.next.bind(machine);
    const cursor: HistoryCursor = { index: machine.appliedIndex, transactions: 0, results: 0 };
    let applying: LogEntry | undefined;
    let said: string[] = [];
    // Loading replaces the records that a fresh machine wrote to its checkpoint.
    let loading = false;
    machine.load = (key, value) => {
      if (!loading) this.checkpoint.clear();
      loading = true;
      this.checkpoint.set(toByteString(key), value);
      load(key, value);
    };
    machine.loaded = () => {
      loaded();
      cursor.index = machine.appliedIndex;
      const expected = history.hashAt(cursor.index);
      if (this.#life.alive && expected !== undefined && expected !== machine.stateHash()) {
        this.#options.world.fail('ReloadEquality', `${who}: checkpoint at ${cursor.index} differs`);
      }
    };
    machine.begin = (index, term, entry, sink) => {
      if (!this.#life.alive) {
        begin(index, term, entry, sink);
        return;
      }
      applying = entry;
      said = [];
      this.#options.logs.applies(this.#node, index, term);
      history.begin(who, cursor, index, term, entry);
      const watched = this.#watched(who, cursor, sink);
      const told = this.#reloaded === undefined ? watched : recorder(said, watched);
      lifts.watch(who, machine, entry, () => begin(index, term, entry, told));
    };
    machine.next = () => {
      const more = next();
      if (!more && this.#life.alive && applying !== undefined) {
        history.finish(who, cursor, machine.stateHash());
        if (
          settings.setsFirstLevel &&
          !settings.hasUpgrade &&
          machine.featureLevel < (this.#node.software.heldLevel ?? FEATURE_LEVEL)
        ) {
          world.fail('FirstLevel', `${who} has applied an entry at level ${machine.featureLevel}`);
        }
        checkLockQueues(world, who, machine);
        checkBridgedWaiters(world, who, machine);
        this.#compare(who, machine, applying, said);
        applying = undefined;
      }
      return more;
    };
    return machine;
  }

  #watched(who: string, cursor: HistoryCursor, sink: ApplySink): ApplySink {
    const { history, streams } = this.#options;
    const node = this.#node;
    const life = this.#life;
    return {
      wanted: (origin, incarnation, sequence) => sink.wanted(origin, incarnation, sequence),
      transaction(transaction) {
        if (!life.alive) return;
        const ordinal = history.transaction(who, cursor, transaction);
        streams.said(node, transaction, ordinal);
        sink.transaction(transaction);
        if (life.alive) streams.checkSeen(node, ordinal);
      },
      result(origin, incarnation, sequence, outcome) {
        if (!life.alive) return;
        history.result(who, cursor, `${origin}/${incarnation}/${sequence}`, outcome);
        sink.result(origin, incarnation, sequence, outcome);
      },
      renewed: (group, alive) => sink.renewed(group, alive),
    };
  }

  #compare(who: string, machine: StateMachine, entry: LogEntry, said: readonly string[]): void {
    const { world, settings, stream } = this.#options;
    if (this.#reloaded !== undefined) {
      this.#reloaded.follow(machine, entry, said);
      if (!this.#reloaded.active) this.#reloaded = undefined;
    } else if (stream.chance(Math.min(RELOAD_SHARE, RELOAD_RECORDS / this.checkpoint.size))) {
      this.#reloaded = new ReloadedMachine(world, settings, who, machine, this.checkpoint);
      if (!this.#reloaded.active) this.#reloaded = undefined;
    }
  }
}
