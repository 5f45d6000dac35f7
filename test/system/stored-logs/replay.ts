// Applies a log in this process and notes what each entry does. The same function ran on the
// release that wrote the log, so this build must get the same notes.
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { brotliDecompressSync } from 'node:zlib';
import type { decodeEntry } from '@lockstep/model';
import type {
  createStateMachine,
  Extension,
  PostponedRows,
  StateMachine,
} from '@lockstep/state-machine';

/** What applies the log in one release. */
export interface Build {
  readonly decodeEntry: typeof decodeEntry;
  readonly createStateMachine: typeof createStateMachine;
  readonly extensions: readonly Extension[];
}

/** Each character of `data` is one byte. The first entry has index 1. */
export type Entry = readonly [term: number, data: string];

export interface StoredLog {
  readonly entries: readonly Entry[];
  /** For each entry, the state hash after it and the steps that its commands spent. */
  readonly notes: readonly string[];
  /** The release wrote this many entries. Then a later one raised the level, and wrote the rest. */
  readonly ownEntries: number;
  /** The digest of the checkpoint's rows after the release's own entries. */
  readonly rows: string;
}

const BOOTSTRAP = {
  clusterId: 1n,
  members: [{ id: 1, name: 'n1', etcdId: 1n, peerAddress: '127.0.0.1:2380' }],
  options: {},
  electionTimeoutMs: 1000,
};
const SINK = { wanted: () => true, transaction() {}, result() {}, renewed() {} };

/** What the release has written, or else what generate-staged.ts has made it apply. */
export function readLog(version: string, kind: 'log' | 'staged' = 'log'): StoredLog {
  const file = new URL(`golden/${version}.${kind}.br`, import.meta.url);
  return JSON.parse(brotliDecompressSync(readFileSync(file)).toString());
}

export class Replay {
  readonly machine: StateMachine;
  readonly #rows = new Map<string, Uint8Array>();
  readonly #build: Build;
  #steps = 0;
  #postponed: PostponedRows | undefined;

  constructor(build: Build) {
    const set = (prefix: string, key: string, value: Uint8Array | undefined): void => {
      if (value === undefined) this.#rows.delete(prefix + key);
      else this.#rows.set(prefix + key, value.slice());
    };
    const postpone = (rows: PostponedRows): void => {
      this.#postponed = rows;
    };
    const extensions = build.extensions.map((extension) => ({
      ...extension,
      procedures: extension.procedures.map((procedure) => this.#counting(procedure)),
    }));
    this.machine = build.createStateMachine({
      image: { set, postpone },
      extensions,
      bootstrap: BOOTSTRAP,
    });
    this.#build = build;
  }

  /** Steps decide whether a command exceeds its budget, so every change of a cost must show. */
  #counting(procedure) {
    const run = (tx, argument) => {
      tx.spend = (steps: number) => {
        this.#steps += steps;
        Object.getPrototypeOf(tx).spend.call(tx, steps);
      };
      return procedure.run(tx, argument);
    };
    return { ...procedure, run };
  }

  /** Applies the next entry, and returns its note. */
  apply([term, data]: Entry): string {
    const { machine } = this;
    const entry = this.#build.decodeEntry(new Uint8Array(Buffer.from(data, 'latin1')));
    this.#steps = 0;
    machine.begin(machine.appliedIndex + 1, term, entry, SINK);
    while (machine.next());
    return `${machine.stateHash()} ${this.#steps}`;
  }

  /** The checkpoint, in key order. */
  rows(): [key: string, value: Uint8Array][] {
    this.#postponed?.write();
    return [...this.#rows].sort(([a], [b]) => (a < b ? -1 : 1));
  }

  rowsDigest(): string {
    const hash = createHash('sha256');
    for (const [key, value] of this.rows()) {
      hash.update(`${key.length} ${value.length} ${key}`, 'latin1').update(value);
    }
    return hash.digest('hex');
  }
}

/** Says where `build` first departs from the stored log. Undefined if it never does. */
export function firstDifference(build: Build, log: StoredLog): string | undefined {
  const replay = new Replay(build);
  for (const [at, entry] of log.entries.entries()) {
    const note = replay.apply(entry);
    if (note !== log.notes[at]) {
      const text = entry[1].replace(/[^ -~]+/g, ' ').slice(0, 300);
      return `entry ${at + 1} gives hash and steps ${note}, not ${log.notes[at]}: ${text}`;
    }
    if (at + 1 === log.ownEntries && replay.rowsDigest() !== log.rows)
      return `the checkpoint's rows differ after entry ${at + 1}`;
  }
  const loaded = new Replay(build).machine;
  for (const [key, value] of replay.rows()) loaded.load(Buffer.from(key, 'latin1'), value);
  loaded.loaded();
  return loaded.stateHash() === replay.machine.stateHash()
    ? undefined
    : "the checkpoint's rows load to another hash";
}
