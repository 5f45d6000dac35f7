// Writes golden/*.staged.br:
//   node test/system/stored-logs/generate-staged.ts
// Most of these entries need a fault at the right moment, or another server, which the workload
// lacks. So they are put together here, and each release's own build only applies them.
import { BinaryWriter, decodeEntry, EntryKind, encodeEntry, LeaseKind } from '@lockstep/model';
import { MEMBER } from '../../../packages/adapter-redis/src/acl/user-table.ts';
import { encodeWords } from '../../../packages/adapter-redis/src/procedures/encoding.ts';
import { encodeStep } from '../../../packages/adapter-redis/src/procedures/forwarding.ts';
import { changeCommand } from '../../../packages/adapter-zookeeper/src/procedures/changes.ts';
import { importNodesCommand } from '../../../packages/adapter-zookeeper/src/procedures/import.ts';
import { openSessionCommand } from '../../../packages/adapter-zookeeper/src/procedures/sessions.ts';
import { encodeIdentities, OPEN_ACL } from '../../../packages/adapter-zookeeper/src/state/acl.ts';
import { writeImportedNode } from '../../../packages/adapter-zookeeper/src/state/imported-node.ts';
import { NodeMode } from '../../../packages/adapter-zookeeper/src/state/tree.ts';
import { RELEASES } from '../../support/previous-build.ts';
import { buildOf, store } from './release.ts';
import { type Build, type Entry, Replay, readLog, type StoredLog } from './replay.ts';

const redis = (line: string, principal = 0): Uint8Array =>
  encodeWords(new BinaryWriter(256), { principal, db: 0, client: undefined }, line.split(' '));

class Stage {
  readonly replay: Replay;
  readonly entries: Entry[] = [];
  readonly notes: string[] = [];

  constructor(build: Build) {
    this.replay = new Replay(build);
  }

  add(entry: Entry): void {
    this.entries.push(entry);
    this.notes.push(this.replay.apply(entry));
  }

  /** One entry, with a run for each list of commands. */
  write(lists: Uint8Array[][], newer?: object): void {
    const [term, last] = this.entries.at(-1)!;
    const { time, wall } = decodeEntry(Buffer.from(last, 'latin1'));
    const { incarnation } = this.replay.machine.members()[0];
    const runs = lists.map((commands) => ({ origin: 1, incarnation, first: 0, commands }));
    const data = encodeEntry({ kind: EntryKind.Commands, time, wall, renewals: [], runs, newer });
    this.add([term, Buffer.from(data).toString('latin1')]);
  }
}

function forwarding(stage: Stage): void {
  const server = { host: '192.0.2.1', port: 6379 };
  stage.write([[encodeStep({ kind: 'forward', server, secrets: {} })]]);
  stage.write([[encodeStep({ kind: 'stop', attempt: 1 })]]);
}

/** A member gives back the lock of a client that has gone, after another connection renewed it. */
function givenBack(stage: Stage): void {
  stage.write([[redis('LOCK ACQUIRE lock owner PX 9000'), redis('PEXPIRE lock 90000')]]);
  stage.write([[redis('LOCK RELEASE lock owner', MEMBER)]]);
}

/** A script stores an error whose text depends on the level. */
function storedError(stage: Stage): void {
  const script = "redis.call('set','error',redis.pcall('lock','force','lock','more').err)";
  stage.write([[redis(`EVAL ${script} 0`)]]);
}

/** A script stores the length of a queue in which one owner waits twice. */
function repeatedWaiter(stage: Stage): void {
  const acquire = (owner: string) => redis(`LOCK ACQUIRE queue ${owner} PX 9000 BLOCK 0`);
  const script = "redis.call('set','length',table.remove(redis.call('lock','info','queue')))";
  stage.write([[...['holder', 'twice', 'twice'].map(acquire), redis(`EVAL ${script} 0`)]]);
}

/** A contender joins an imported node whose sequence numbers have overflowed. */
function lastNumber(stage: Stage): void {
  const batch = new BinaryWriter(256);
  const stat = { czxid: 1, mzxid: 1, pzxid: 1, ctime: 0, mtime: 0, version: 0, aversion: 0 };
  const node = { data: null, acl: OPEN_ACL };
  writeImportedNode(batch, { ...node, ...stat, path: '/old', creates: -(2 ** 31), owner: 0n });
  const opening = openSessionCommand({ id: 7n, timeoutMs: 9000, password: new Uint8Array(16) });
  stage.write([[importNodesCommand(batch.take()), opening]]);
  const { handle, epoch } = stage.replay.machine.leaseById(LeaseKind.ZooKeeper, 7n)!;
  const contender = { kind: 'create', path: '/old/lock-', mode: NodeMode.Ephemeral, ttlMs: 0 };
  const operation = { ...node, ...contender, sequential: true, nameable: true, refusal: 0 };
  stage.write([[changeCommand({ lease: handle, epoch }, encodeIdentities([]), operation)]]);
}

/** A closed connection's commands are late, and another client has overwritten the first one's key. */
function lateOverwrite(stage: Stage): void {
  const { revision } = stage.replay.machine;
  const runs = [false, true].map((hasDeparted) => ({ start: 0, hasDeparted }));
  stage.write([[redis('SET status new')], [redis('SET status old'), redis('RPUSH results x')]], {
    revision,
    keys: [],
    counts: ['not-late', 0],
    runs,
    pipelines: [0, 1],
  });
}

for (const release of RELEASES) {
  const level = release.featureLevel;
  const stage = new Stage(await buildOf(release));
  const { replay, entries, notes } = stage;
  // The log begins as the release's own does.
  const own = readLog(release.version).entries;
  while (replay.machine.featureLevel < level || !replay.machine.members()[0].incarnation)
    stage.add(own[entries.length]);
  if (level >= 4) forwarding(stage);
  givenBack(stage);
  storedError(stage);
  repeatedWaiter(stage);
  if (level >= 3) lastNumber(stage);
  if (level >= 8) lateOverwrite(stage);
  const log: StoredLog = { entries, notes, ownEntries: entries.length, rows: replay.rowsDigest() };
  store(release, 'staged', Buffer.from(JSON.stringify(log)));
}
