import { type ByteString, fromByteString, type LogEntry } from '@lockstep/model';
import type { ApplySink, StateMachine } from '@lockstep/state-machine';
import { makeStateMachine } from '../node.ts';
import type { Settings } from '../settings.ts';
import type { World } from '../world.ts';
import { digestOf } from './history.ts';

const ENTRIES_COMPARED = 15;

/**
 * ReloadEquality: a machine loaded from the original's checkpoint has the same state hash, and
 * produces the same transactions, outcomes and hashes for the following entries.
 */
export class ReloadedMachine {
  readonly #world: World;
  readonly #who: string;
  readonly #reloaded: StateMachine;
  #said: string[] = [];
  #left = ENTRIES_COMPARED;

  constructor(
    world: World,
    settings: Settings,
    who: string,
    original: StateMachine,
    checkpoint: ReadonlyMap<ByteString, Uint8Array>,
  ) {
    this.#world = world;
    this.#who = who;
    this.#reloaded = makeStateMachine({ set: () => {} }, settings);
    const keys = [...checkpoint.keys()].sort((a, b) => (a < b ? -1 : 1));
    try {
      for (const key of keys) this.#reloaded.load(fromByteString(key), checkpoint.get(key)!);
      this.#reloaded.loaded();
    } catch (error) {
      this.#fail(`its checkpoint cannot be loaded: ${(error as Error).message}`);
      this.#left = 0;
      return;
    }
    this.#compareHash(original);
    // The hash covers only what is stored, so it cannot show that a field was left out.
    const [mine, theirs] = [this.#reloaded, original].map((machine) =>
      machine
        .members()
        .map(({ heldLevel }) => heldLevel)
        .join(),
    );
    if (mine !== theirs) this.#fail(`members hold the levels ${mine}, the original has ${theirs}`);
  }

  get active(): boolean {
    return this.#left > 0;
  }

  /** Applies the entry and compares the output with the original's, `said`. */
  follow(original: StateMachine, entry: LogEntry, said: readonly string[]): void {
    this.#left -= 1;
    this.#said = [];
    const reloaded = this.#reloaded;
    reloaded.begin(original.appliedIndex, original.appliedTerm, entry, recorder(this.#said));
    while (reloaded.next()) {
      // Each call applies one transaction.
    }
    if (this.#said.join('\n') !== said.join('\n')) {
      const at = this.#said.findIndex((line, i) => line !== said[i]);
      this.#fail(`index ${original.appliedIndex}: ${this.#said[at]}, the original ${said[at]}`);
    }
    this.#compareHash(original);
  }

  #compareHash(original: StateMachine): void {
    const [mine, theirs] = [this.#reloaded.stateHash(), original.stateHash()];
    if (mine !== theirs) {
      this.#fail(`hash ${mine} at index ${original.appliedIndex}, the original has ${theirs}`);
    }
  }

  #fail(what: string): void {
    this.#left = 0;
    this.#world.fail('ReloadEquality', `a reloaded copy of ${this.#who}: ${what}`);
  }
}

/** Notes what a machine reports, in a form that can be compared. */
export function recorder(said: string[], next?: ApplySink): ApplySink {
  return {
    wanted: (origin, incarnation, sequence) => next?.wanted(origin, incarnation, sequence) ?? false,
    transaction(transaction) {
      said.push(`transaction ${digestOf(transaction)}`);
      next?.transaction(transaction);
    },
    result(origin, incarnation, sequence, outcome) {
      const text = outcome.kind === 'void' ? outcome.reason : `done ${outcome.revision}`;
      said.push(`${origin}/${incarnation}/${sequence} ${text}`);
      next?.result(origin, incarnation, sequence, outcome);
    },
    renewed(group, alive) {
      said.push(`renewed ${group.origin}/${group.ticket} ${alive.join()}`);
      next?.renewed(group, alive);
    },
  };
}
