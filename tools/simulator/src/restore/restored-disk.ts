// What `snapshot restore` does, with callbacks: production's promises cannot run on virtual time.
import {
  type ByteString,
  type CheckpointStore,
  EntryKind,
  fromByteString,
  toByteString,
} from '@lockstep/model';
import type { Configuration } from '@lockstep/raft';
import { encodePosition, POSITION_KEY } from '@lockstep/replica/testing';
import { type ApplySink, encodeRestored, type StateMachine } from '@lockstep/state-machine';
import { DataDirectory, type LogStore, openWal } from '@lockstep/storage';
import { schedulerOf } from '../clock.ts';
import { CLUSTER, makeStateMachine, type SimNode } from '../node.ts';
import type { Settings } from '../settings.ts';
import { beginLife, type World } from '../world.ts';
import type { Backup } from './backup.ts';

const POSITION = toByteString(POSITION_KEY);
const IMAGE = 'image-1';

/** A backup that is being turned into the first checkpoint of a new cluster. */
export class RestoredState {
  readonly machine: StateMachine;
  readonly #rows: Map<ByteString, Uint8Array>;
  configuration!: Configuration;

  constructor(backup: Backup, settings: Settings) {
    const rows = new Map(backup);
    rows.delete(POSITION);
    this.#rows = rows;
    const set = (prefix: ByteString, key: ByteString, value: Uint8Array | undefined): void =>
      void (value === undefined ? rows.delete(prefix + key) : rows.set(prefix + key, value));
    this.machine = makeStateMachine({ set }, settings);
    for (const [key, value] of [...rows]) this.machine.load(fromByteString(key), value);
    this.machine.loaded();
  }

  convert(count: number, bump: number, sink: ApplySink): void {
    const { machine } = this;
    const voters = Array.from({ length: count }, (_, at) => machine.lastMember + 1 + at);
    const members = voters.map((id) => ({
      id,
      name: `n${id}`,
      etcdId: BigInt(id),
      peerAddress: `n${id}:2380`,
    }));
    const commands = [encodeRestored({ clusterId: 0xccn, members, bump, floorFollows: true })];
    const runs = [{ origin: 0, incarnation: 0, first: 0, commands }];
    const { time, wall, appliedIndex, appliedTerm } = machine;
    const entry = { kind: EntryKind.Commands, time, wall, renewals: [], runs };
    machine.begin(appliedIndex + 1, appliedTerm + 1, entry, sink);
    while (machine.next());
    const nobody = { votersOutgoing: [], learners: [], learnersNext: [] };
    this.configuration = { voters, ...nobody, autoLeave: false };
  }

  /** Writes the checkpoint, an empty log after it, and the identity. Runs the world meanwhile. */
  writeTo(world: World, node: SimNode): void {
    const { machine, configuration } = this;
    const position = { index: machine.appliedIndex, term: machine.appliedTerm, configuration };
    const rows = [...this.#rows].map(([key, value]) => ({ key: fromByteString(key), value }));
    rows.push({ key: POSITION_KEY, value: encodePosition(position) });
    const life = beginLife(node.id);
    node.disk.serve(life);
    const files = node.disk.files.mount();
    const step = <T>(run: (done: (error?: { message: string }, value?: T) => void) => void): T => {
      const results: T[] = [];
      run((error, value) => {
        if (error !== undefined) throw new Error(`the restore fails: ${error.message}`);
        results.push(value as T);
      });
      while (results.length === 0) {
        if (!world.step(Number.POSITIVE_INFINITY)) throw new Error('the restore hangs');
      }
      return results[0]!;
    };
    const store = step<CheckpointStore>((done) =>
      node.disk.checkpoints.mount().open(IMAGE, true, done),
    );
    step((done) => store.write(rows, true, done));
    step((done) => store.close(done));

    const identity = { cluster: CLUSTER, member: node.id };
    const ports = { scheduler: schedulerOf(world, life), clock: node.clock.clockOf(life) };
    const openLog = openWal(files, { ...ports, segmentBytes: 4096, firstSegmentBytes: 4096 });
    const handlers = { failed: () => {}, available: () => {}, space: () => {} };
    const log = step<LogStore>((done) => openLog(identity, configuration, handlers, done));
    const hardState = { term: position.term, vote: 0, commit: position.index };
    const task = {
      sequence: 1,
      entries: [],
      hardState,
      snapshot: position,
      mustSync: true,
      after: [],
    };
    step((done) => log.append(task, () => done()));
    step((done) => log.close(done));

    const owner = { ...identity, uuid: node.dataDirectory, name: `n${node.id}`, image: IMAGE };
    step((done) => DataDirectory.create(files, owner, done));
    life.alive = false;
  }
}
