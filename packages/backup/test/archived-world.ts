import { setImmediate, setTimeout } from 'node:timers/promises';
import { type Clock, decodeEntry } from '@lockstep/model';
import { readBackup } from '@lockstep/replica';
import { type ApplySink, createStateMachine, type StateMachine } from '@lockstep/state-machine';
import { expect } from 'vitest';
import { journalExtension, journalSpace } from '../../replica/test/journal-extension.ts';
import { type TestMember, World, type WorldOptions } from '../../replica/test/test-world.ts';
import type { ArchiverOptions } from '../src/archiver/archive-state.ts';
import { Archiver } from '../src/archiver/archiver.ts';
import {
  decodeLogPages,
  decodePiece,
  digestOf,
  type NamedPiece,
  parsePieceName,
  readSummary,
} from '../src/format/index.ts';
import { MemoryTarget } from '../src/target/memory.ts';
import { type Bytes, readAll, type StoredFile, TargetError } from '../src/target/target.ts';

/** A target that can fail or hang, and says when it waits for the bytes of a piece. */
export class TestTarget extends MemoryTarget {
  failure: Error | undefined;
  hangs = false;
  reading = 0;
  puts = 0;
  readonly unreadable = new Set<string>();
  unreadableAs: TargetError['fault'] = 'failed';

  override async *get(name: string, signal?: AbortSignal): AsyncGenerator<Uint8Array> {
    if (this.unreadable.has(name)) throw new TargetError(this.unreadableAs, `read ${name}`, 'EIO');
    yield* super.get(name, signal);
  }

  override async put(name: string, bytes: Bytes, signal?: AbortSignal): Promise<boolean> {
    this.puts++;
    if (this.hangs) await new Promise(() => {});
    if (this.failure) throw this.failure;
    this.reading++;
    return super.put(name, bytes, signal).finally(() => this.reading--);
  }

  override async list(prefix: string, signal?: AbortSignal): Promise<StoredFile[]> {
    if (this.failure) throw this.failure;
    return super.list(prefix, signal);
  }

  pieces(kind: NamedPiece['kind']): NamedPiece[] {
    const all = [...this.files.keys()].sort().flatMap((name) => parsePieceName(name) ?? []);
    return all.filter((piece) => piece.kind === kind);
  }

  get timelines(): string[] {
    return [...new Set(this.pieces('snapshot').map(({ timeline }) => timeline))];
  }
}

const SINK: ApplySink = { wanted: () => false, transaction() {}, result() {}, renewed() {} };
const STEP_MS = 100;

type Own = (member: TestMember) => Partial<ArchiverOptions> | undefined;

/** A cluster on virtual time whose members each run an archiver. `own` returning undefined: none. */
export class ArchivedWorld {
  readonly world: World;
  readonly archivers = new Map<TestMember, Archiver>();
  readonly said: string[] = [];
  target: TestTarget;
  own: Own;
  readonly #targets = new Set<TestTarget>();
  #written = 0;

  constructor(options: WorldOptions = {}, own: Own = () => ({}), target = new TestTarget()) {
    this.world = new World(options);
    this.own = own;
    this.target = target;
    for (const member of this.world.members) this.#attach(member);
  }

  start(member: TestMember): void {
    this.world.start(member);
    this.#attach(member);
  }

  #attach(member: TestMember): void {
    const { time } = this.world;
    const { life, replica } = member;
    const own = this.own(member);
    if (own === undefined) return;
    const clock: Clock = {
      monotonicMs: () => time.monotonicMs(),
      wallMs: () => time.wallMs(),
      setTimer: (ms, callback) => time.setTimer(ms, () => life.alive && callback()),
    };
    const options = {
      replica,
      clock,
      target: this.target,
      keyspaces: [journalSpace],
      snapshotIntervalMs: 3_600_000,
      retentionMs: 86_400_000,
      say: (_level: string, text: string) => void this.said.push(text),
      ...own,
    };
    this.#targets.add(options.target as TestTarget);
    this.archivers.set(member, new Archiver(options));
  }

  status(member: TestMember = this.world.leader!): ReturnType<Archiver['status']> {
    return this.archivers.get(member)!.status();
  }

  /** Virtual time stands still during an upload. With `writes`, each step writes a new text. */
  async run(ms: number, writes = false, stepMs = STEP_MS): Promise<void> {
    for (let left = ms; left > 0; left -= stepMs) {
      if (writes) this.world.leader?.write(`text ${this.#written++}`);
      this.world.time.advance(stepMs);
      await setImmediate();
      await this.whileStill(() => [...this.#targets].some(({ reading }) => reading > 0));
    }
  }

  /** Lets the members and their uploads work, but no virtual time pass. */
  async whileStill(condition: () => boolean): Promise<void> {
    while (condition()) {
      this.world.time.advance(0);
      await setTimeout(1);
    }
  }

  /** Loads `snapshot`, replays the log after it, and compares every recorded state hash. */
  async replay(snapshot: NamedPiece = this.target.pieces('snapshot')[0]!): Promise<StateMachine> {
    const { target } = this;
    const content = ({ name }: NamedPiece) => decodePiece(name, target.get(name), () => undefined);
    const machine = createStateMachine({
      extensions: [journalExtension],
      image: { set() {} },
      bootstrap: { clusterId: 0n, members: [], options: {} },
    });
    const compare = async ({ name }: NamedPiece): Promise<void> => {
      const { appliedIndex: last, revision, time, wall } = machine;
      const expected = { last, revision, time, wall, digest: digestOf(machine.stateHash()) };
      expect(await readSummary(name, target.get(name))).toMatchObject(expected);
    };
    const file = await readAll(content(snapshot));
    const view = readBackup((at, length) => file.subarray(at, at + length));
    for (let more = true; more;) {
      view.next(0, (_, rows) => {
        more = rows.length > 0;
        for (const { key, value } of rows) if (key.length > 1) machine.load(key, value);
      });
    }
    machine.loaded();
    await compare(snapshot);
    for (const piece of target.pieces('log')) {
      if (piece.timeline !== snapshot.timeline || piece.last <= machine.appliedIndex) continue;
      if (piece.first > machine.appliedIndex + 1) throw new Error(`gap before ${piece.name}`);
      for await (const page of decodeLogPages(piece, content(piece))) {
        for (const { index, term, data } of page) {
          if (index <= machine.appliedIndex) continue;
          machine.begin(index, term, decodeEntry(data), SINK);
          while (machine.next());
        }
      }
      await compare(piece);
    }
    return machine;
  }

  /** The archive has every write that a running member has. */
  async expectComplete(snapshot?: NamedPiece): Promise<void> {
    const live = this.world.members.filter(({ life }) => life.alive);
    const revision = Math.max(...live.map(({ replica }) => replica.state.revision));
    expect((await this.replay(snapshot)).revision).toBe(revision);
  }
}

/** The log is compacted above 50 entries, and kept for the backup up to 200. */
export const SHORT_LOG: WorldOptions = {
  wal: true,
  tuning: { logEntriesMax: 50, logEntriesTrailing: 5, checkpointSyncMs: 200 },
};
export const FULL = new Error('the disk is full');

export async function running(...args: ConstructorParameters<typeof ArchivedWorld>) {
  const cluster = new ArchivedWorld(...args);
  cluster.world.elect();
  await cluster.run(6000, true);
  return { cluster, world: cluster.world, target: cluster.target };
}
