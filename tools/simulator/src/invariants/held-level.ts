import { decodeEntry, equalBytes, FEATURE_LEVEL_FLOOR } from '@lockstep/model';
import { type Entry, EntryType } from '@lockstep/raft';
import {
  type CheckpointSink,
  type Extension,
  encodeInitialFeatureLevel,
  FEATURE_LEVEL,
  type StateMachine,
} from '@lockstep/state-machine';
import type { OpenLog } from '@lockstep/storage';
import { EXTENSIONS, makeStateMachine } from '../node.ts';
import type { Settings } from '../settings.ts';
import type { Life, World } from '../world.ts';

/** The command that sets a new cluster's level, by that level. */
const INITIAL_LEVELS = Array.from({ length: FEATURE_LEVEL + 1 }, (_, level) =>
  encodeInitialFeatureLevel(level),
);

const keyspacesOf = ({ keyspaces, uses = [] }: Extension): Extension['keyspaces'] => [
  ...keyspaces,
  ...uses.flatMap(keyspacesOf),
];

const KEYSPACE_LEVELS = new Map(
  EXTENSIONS.flatMap(keyspacesOf).map(({ id, since }) => [id, since]),
);

/**
 * LevelHeld: the level rises above the held one only when the operator has allowed it.
 * NothingNewerStored: until then no log, committed or not, has a command that the older release
 * does not know, and no checkpoint has a row of a newer keyspace.
 */
export class HeldLevel {
  readonly held: number = FEATURE_LEVEL_FLOOR;
  hasRisen = false;
  /** Why the level must not rise now, if it must not. */
  objection: () => string | undefined = () => 'every member holds it';
  risen: () => void = () => {};
  readonly #world: World;
  /** Stays at level 1, so it knows the level of every command. */
  readonly #registry: StateMachine;

  constructor(world: World, settings: Settings) {
    this.#world = world;
    this.#registry = makeStateMachine({ set: () => {} }, settings);
  }

  rises(member: number): void {
    if (this.hasRisen) return;
    this.hasRisen = true;
    const objection = this.objection();
    if (objection === undefined) this.risen();
    else this.#world.fail('LevelHeld', `member ${member} raises the level, but ${objection}`);
  }

  log(member: number, life: Life, open: OpenLog): OpenLog {
    return (identity, bootstrap, handlers, done) =>
      open(identity, bootstrap, handlers, (error, log, state) => {
        if (error === undefined) {
          const append = log.append.bind(log);
          log.append = (task, appended) => {
            if (life.alive) for (const entry of task.entries) this.#checkEntry(member, entry);
            return append(task, appended);
          };
        }
        done(error, log, state);
      });
  }

  machine(
    member: number,
    life: Life,
    checkpoint: CheckpointSink,
    make: (checkpoint: CheckpointSink) => StateMachine,
  ): StateMachine {
    const machine = make({
      set: (prefix, key, value) => {
        const table = prefix.charCodeAt(0) * 256 + prefix.charCodeAt(1);
        if (life.alive && (KEYSPACE_LEVELS.get(table) ?? 0) > this.held)
          this.#stores(member, `keyspace ${table}`);
        checkpoint.set(prefix, key, value);
      },
      postpone: (rows) => checkpoint.postpone?.(rows),
    });
    const next = machine.next.bind(machine);
    machine.next = () => {
      const more = next();
      if (life.alive && machine.featureLevel > this.held) this.rises(member);
      return more;
    };
    return machine;
  }

  #checkEntry(member: number, { type, index, data }: Entry): void {
    if (this.hasRisen || type === EntryType.Configuration) return;
    for (const command of decodeEntry(data).runs.flatMap(({ commands }) => commands)) {
      const initial = INITIAL_LEVELS.findIndex((each) => equalBytes(command, each));
      if (Math.max(this.#registry.levelWanted(command), initial) > this.held) {
        this.#stores(member, `command ${Buffer.from(command).toString('hex', 0, 3)} at ${index}`);
      }
    }
  }

  #stores(member: number, what: string): void {
    if (this.hasRisen) return;
    this.#world.fail('NothingNewerStored', `member ${member} stores ${what} at a held level`);
  }
}
