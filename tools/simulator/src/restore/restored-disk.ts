// What `snapshot restore` and `recover` do. Production's promises cannot run on virtual time.
import {
  type ByteString,
  decodeEntry,
  EntryKind,
  fromByteString,
  type MemberId,
  type Revision,
  type Term,
  toByteString,
} from '@lockstep/model';
import type { Configuration } from '@lockstep/raft';
import { encodePosition, POSITION_KEY } from '@lockstep/replica/testing';
import {
  type ApplySink,
  encodeForceNewCluster,
  encodeRestored,
  type StateMachine,
} from '@lockstep/state-machine';
import { DataDirectory } from '@lockstep/storage';
import { CLUSTER, makeStateMachine, type SimNode } from '../node.ts';
import type { Settings } from '../settings.ts';
import type { World } from '../world.ts';
import type { Backup } from './backup.ts';
import { OfflineDisk } from './offline-disk.ts';
import type { Survivor } from './survivor.ts';

const UNHEARD: ApplySink = { wanted: () => false, result() {}, renewed() {}, transaction() {} };
const POSITION = toByteString(POSITION_KEY);
const CHECKPOINT = 'image-1';

/** A backup that is being turned into the first checkpoint of a new cluster. */
export class RestoredState {
  readonly machine: StateMachine;
  readonly #rows: Map<ByteString, Uint8Array>;
  #committed: Revision = 0;
  configuration!: Configuration;

  constructor(backup: Backup, settings: Settings, localUndone?: string) {
    const rows = new Map(backup);
    rows.delete(POSITION);
    this.#rows = rows;
    const set = (prefix: ByteString, key: ByteString, value: Uint8Array | undefined): void =>
      void (value === undefined ? rows.delete(prefix + key) : rows.set(prefix + key, value));
    this.machine = makeStateMachine({ set }, settings, undefined, localUndone);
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
    const command = encodeRestored({ clusterId: 0xccn, members, bump, floorFollows: true });
    this.#beginCluster(command, machine.appliedTerm + 1, voters, sink);
  }

  /** Applies the survivor's whole log to its checkpoint. */
  replay({ entries, hardState }: Survivor): void {
    const { machine } = this;
    this.#committed = machine.revision;
    for (const { index, term, data } of entries) {
      if (index <= machine.appliedIndex) continue;
      machine.begin(index, term, decodeEntry(data), UNHEARD);
      while (machine.next());
      if (index <= hardState.commit) this.#committed = machine.revision;
    }
  }

  recover({ member, hardState }: Survivor, sink: ApplySink): void {
    const cluster = { member, clusterId: 0xccn, peerAddress: '', floorFollows: true };
    const command = encodeForceNewCluster({ ...cluster, committed: this.#committed });
    const term = Math.max(hardState.term, this.machine.appliedTerm) + 1;
    this.#beginCluster(command, term, [member], sink);
  }

  #beginCluster(command: Uint8Array, term: Term, voters: MemberId[], sink: ApplySink): void {
    const { machine } = this;
    const runs = [{ origin: 0, incarnation: 0, first: 0, commands: [command] }];
    const { time, wall, appliedIndex } = machine;
    const entry = { kind: EntryKind.Commands, time, wall, renewals: [], runs };
    machine.begin(appliedIndex + 1, term, entry, sink);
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
    const disk = new OfflineDisk(world, node);
    const store = disk.openCheckpoint(CHECKPOINT, true);
    disk.call((done) => store.write(rows, true, done));
    disk.call((done) => store.close(done));

    const [log] = disk.openLog(configuration);
    const hardState = { term: position.term, vote: 0, commit: position.index };
    const task = {
      sequence: 1,
      entries: [],
      hardState,
      snapshot: position,
      mustSync: true,
      after: [],
    };
    disk.call((done) => log.append(task, () => done()));
    disk.call((done) => log.close(done));

    const identity = { cluster: CLUSTER, member: node.id, localUndone: machine.localUndone };
    const owner = {
      ...identity,
      uuid: node.dataDirectory,
      name: `n${node.id}`,
      checkpoint: CHECKPOINT,
    };
    const directory = disk.call<DataDirectory>((done) =>
      DataDirectory.create(disk.files, owner, done),
    );
    // A survivor goes on counting its starts.
    const { incarnation } = machine.members().find(({ id }) => id === node.id)!;
    for (let i = 0; i < incarnation; i++) disk.call((done) => directory.nextIncarnation(done));
    disk.close();
  }
}
