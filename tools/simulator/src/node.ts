import { consulExtension } from '@lockstep/adapter-consul';
import { etcdExtension } from '@lockstep/adapter-etcd';
import { redisExtension } from '@lockstep/adapter-redis';
import { zookeeperExtension } from '@lockstep/adapter-zookeeper';
import type { FileError, FileSystem, Random } from '@lockstep/model';
import { type Configuration, createRaft } from '@lockstep/raft';
import {
  isLedByAnother,
  levelRefusal,
  type MemberReplica,
  openReplica,
  peerRefusal,
  type ReplicaOptions,
  type RestoredStart,
} from '@lockstep/replica';
import {
  type Bootstrap,
  type CheckpointSink,
  createStateMachine,
  encodeCheckHash,
  encodeHello,
  FEATURE_LEVEL_OLDEST,
  PREFERRED_LEADERS_OPTION,
  type StateMachine,
} from '@lockstep/state-machine';
import { DataDirectory, type LogStore, openWal } from '@lockstep/storage';
import { type NodeClock, schedulerOf } from './clock.ts';
import type { Defects } from './defects.ts';
import { SimDisk } from './disk.ts';
import type { Greeting, SimNetwork, Wires } from './network.ts';
import type { Observer } from './observer.ts';
import { observersOf, type Settings } from './settings.ts';
import { CURRENT, isOlder, type Software } from './software.ts';
import { chargeWork } from './work.ts';
import { beginLife, type Life, type World } from './world.ts';

/** For settings that leave these out. Replay files depend on the values. */
const UNDEFERRED = {
  deferralMs: 0,
  checkpointFlushIntervalsMax: 1,
  flushGrowthBytes: 8192,
  renewalsFlushMs: 0,
};
export const CLUSTER = '00000000000000cc';
/** Time limit for an orderly stop: leadership transfer, pending checkpoint writes and syncs. */
const STOP_MS = 10_000;
/** Reasons to stop that neither a disk fault nor a removal explains. */
const DEFECT = /^(Invariant|Type|Range|Reference)Error|the histories differ|is an older copy/;
export const EXTENSIONS = [etcdExtension, zookeeperExtension, redisExtension, consulExtension];

export interface Cluster {
  readonly world: World;
  readonly wires: Wires;
  readonly settings: Settings;
  readonly observer: Observer;
  readonly defects: Defects;
  readonly restored?: RestoredStart;
}

export interface Admission {
  readonly joins: boolean;
  readonly configuration: Configuration;
}

export function bootstrapOf(settings: Settings): Bootstrap {
  const { members, preferredLeaders = '' } = settings;
  const ids = Array.from({ length: members }, (_, at) => at + 1);
  return {
    clusterId: 0xccn,
    members: [...ids, ...observersOf(settings)].map((id) => ({
      id,
      name: `n${id}`,
      etcdId: BigInt(id),
      peerAddress: settings.observers === undefined ? `n${id}:2380` : '',
      observer: id > members,
    })),
    options: preferredLeaders === '' ? {} : { [PREFERRED_LEADERS_OPTION.name]: preferredLeaders },
    electionTimeoutMs: settings.electionMs,
  };
}

/** A state machine with the same extensions as in production. */
export function makeStateMachine(
  checkpoint: CheckpointSink,
  settings: Settings,
  software: Software = CURRENT,
  localUndone?: string,
): StateMachine {
  return createStateMachine({
    localUndone,
    extensions: EXTENSIONS,
    image: checkpoint,
    featureLevelMax: software.featureLevel,
    bootstrap: bootstrapOf(settings),
  });
}

/** One machine of the cluster and the member that runs on it, if it runs. */
export class SimNode {
  readonly id: number;
  disk: SimDisk;
  readonly clock: NodeClock;
  /** The current process, or the last one. */
  life: Life;
  /** Set from when the member has opened until its process ends. */
  replica: MemberReplica | undefined;
  /** An injected fault allows the member to stop itself. */
  mayStop = false;
  /** Why the member stopped itself, if it did. */
  stopped: string | undefined;
  starts = 0;
  #isCopy = false;
  crashes = 0;
  /** The member's removal was requested. */
  mayLeave = false;
  /** The member was removed and its machine never starts again. */
  retired = false;
  /** The disk was corrupted, so durable data may be lost. */
  damaged = false;
  /** The most recently opened log. */
  log: LogStore | undefined;
  /** The disk was replaced by an empty one, under the same member id. */
  isWiped = false;
  /** A copy that runs instead of this node, until this node starts again. */
  standIn: SimNode | undefined;
  /** Change it only while the node is down. */
  software: Software = CURRENT;
  /** False makes the next process ignore the copies of the term. */
  keepsTermCopies = true;
  #closing = false;
  #atEnd: (() => void)[] = [];
  readonly #cluster: Cluster;
  #network: SimNetwork | undefined;
  readonly #admission: Admission;

  constructor(id: number, cluster: Cluster, clock: NodeClock, admission: Admission) {
    this.id = id;
    this.#admission = admission;
    this.clock = clock;
    this.#cluster = cluster;
    this.life = beginLife(id);
    this.life.alive = false;
    this.disk = this.#newDisk();
  }

  #newDisk(): SimDisk {
    const { world, settings } = this.#cluster;
    const speed = { meanUs: settings.diskMeanUs, slowUntilUs: 0, stuckUntilUs: 0 };
    const disk = new SimDisk(world, this.id, speed, { crash: () => this.crash(true) });
    disk.checkpoints.logBytesMax = settings.checkpointLogBytes ?? disk.checkpoints.logBytesMax;
    disk.hasInstantCopies = !settings.losesTerms;
    return disk;
  }

  /** The same member on a copy of the current disk, not started, with its own observer. */
  copy(observer: Observer, defects: Defects): SimNode {
    const cluster = { ...this.#cluster, observer, defects };
    const copy = new SimNode(this.id, cluster, this.clock, this.#admission);
    copy.#isCopy = true;
    copy.software = this.software;
    this.disk.files.copyTo(copy.disk.files);
    this.disk.checkpoints.copyTo(copy.disk.checkpoints);
    return copy;
  }

  /** Crashes the machine and replaces its disk with an empty one. */
  wipe(): void {
    this.crash(true);
    this.disk = this.#newDisk();
    this.isWiped = true;
    this.#cluster.observer.wiped(this);
  }

  get isUp(): boolean {
    const open = this.life.alive && this.replica !== undefined && !this.#closing;
    return open && this.stopped === undefined;
  }

  get isClosing(): boolean {
    return this.life.alive && this.#closing;
  }

  /** Calls back when the current process ends. */
  onEnd(callback: () => void): void {
    this.#atEnd.push(callback);
  }

  /** Kills the process. With `power`, unsynced writes are lost too. */
  crash(power: boolean): void {
    if (!this.life.alive) return;
    const { world, wires, observer } = this.#cluster;
    world.trace(() => `n${this.id} ${power ? 'loses power' : 'is killed'}`);
    world.note(`crash ${this.id} ${power}`);
    this.life.alive = false;
    this.crashes += 1;
    if (this.#network !== undefined) wires.gone(this.#network);
    this.#network = undefined;
    this.replica = undefined;
    if (power) this.disk.powerLoss();
    else this.disk.kill();
    observer.ended(this);
    const callbacks = this.#atEnd;
    this.#atEnd = [];
    for (const callback of callbacks) callback();
  }

  /** An orderly stop; the process ends when the member has closed. */
  close(): void {
    const { replica, life } = this;
    if (!this.isUp || replica === undefined) return;
    this.#closing = true;
    const { world } = this.#cluster;
    world.trace(() => `n${this.id} closes`);
    replica.close(() => {
      if (this.life === life) this.crash(false);
    });
    this.#expectEnd(life);
  }

  /** OrderlyStopEnds: a stop takes at most `STOP_MS`, not counting pauses and disk stalls. */
  #expectEnd(life: Life): void {
    const { world } = this.#cluster;
    world.after(STOP_MS * 1000, undefined, 'expect-end', () => {
      if (this.life !== life || !life.alive) return;
      const { slowUntilUs, stuckUntilUs } = this.disk.speed;
      const heldUntilUs = Math.max(life.pausedUntilUs, slowUntilUs, stuckUntilUs);
      if (heldUntilUs + STOP_MS * 1000 > world.nowUs) this.#expectEnd(life);
      else world.fail('OrderlyStopEnds', `member ${this.id} still closes after ${STOP_MS} ms`);
    });
  }

  pause(us: number): void {
    if (this.life.alive) this.#cluster.world.pause(this.life, us);
  }

  retire(): void {
    this.crash(true);
    this.retired = true;
  }

  start(): void {
    this.standIn?.crash(false);
    this.standIn = undefined;
    if (this.life.alive || this.retired) return;
    const { world, defects } = this.#cluster;
    this.starts += 1;
    this.stopped = undefined;
    this.mayStop = false;
    this.#closing = false;
    const life = beginLife(this.id);
    this.life = life;
    this.disk.serve(life);
    world.trace(() => `n${this.id} starts`);
    const mounted = this.disk.files.mount();
    const files = defects.files?.(mounted, this.id) ?? mounted;
    this.#openDirectory(life, files);
  }

  get dataDirectory(): string {
    return `directory-${this.id}${this.isWiped ? '-new' : ''}`;
  }

  #openDirectory(life: Life, files: FileSystem): void {
    const identity = { uuid: this.dataDirectory, name: `n${this.id}` };
    DataDirectory.open(files, (error, directory) => {
      if (error === undefined) this.#takeIncarnation(life, files, directory);
      else if (error.code !== 'ENOENT') this.#refused(life, error);
      else {
        const owner = { ...identity, member: this.id, cluster: CLUSTER };
        DataDirectory.create(files, owner, (failed, created) => {
          if (failed !== undefined) this.#refused(life, failed);
          else this.#takeIncarnation(life, files, created);
        });
      }
    });
  }

  #takeIncarnation(life: Life, files: FileSystem, directory: DataDirectory): void {
    directory.nextIncarnation((error, incarnation) => {
      if (error !== undefined) {
        this.#refused(life, error);
        return;
      }
      const greeting: Greeting = {
        dataDirectory: this.dataDirectory,
        software: this.software,
        refuses: (member, { dataDirectory, software }, isPeer) => {
          const { replica } = this;
          if (replica === undefined) return !isPeer;
          const levels = { oldest: FEATURE_LEVEL_OLDEST, newest: software.featureLevel };
          const theirs = { member, dataDirectory, levels };
          if (levelRefusal(replica.state.featureLevel, theirs) !== undefined) return true;
          const isLed = isLedByAnother(replica, member);
          return peerRefusal(replica.state, theirs, isPeer, isLed) !== undefined;
        },
      };
      const network = this.#cluster.wires.join(this.id, incarnation, life, greeting);
      this.#network = network;
      const options = this.#options(life, files, directory, network, incarnation);
      openReplica(options, (failed, replica) => {
        if (!life.alive) return;
        if (failed !== undefined) this.#refused(life, failed);
        else this.#opened(replica);
      });
    });
  }

  #opened(replica: MemberReplica): void {
    const { observer, defects } = this.#cluster;
    this.replica = defects.replica?.(replica, this.id) ?? replica;
    observer.opened(this, this.replica);
  }

  #refused(life: Life, error: Error | FileError): void {
    if (life.alive) this.#stop(`does not start: ${error.message}`);
  }

  #stop(reason: string): void {
    const { world, settings, observer } = this.#cluster;
    world.trace(() => `n${this.id} stops: ${reason}`);
    this.stopped = reason;
    if (isOlder(this.software) && reason.includes('feature level')) {
      observer.outgrown?.(this);
      return;
    }
    const hasDiskFault = this.mayStop || this.disk.isFull || this.disk.misreads > 0;
    const isBeyondRepair = this.damaged && settings.damage === 'beyond';
    const isOutdated = this.#isCopy || this.isWiped;
    const isDefect = DEFECT.test(reason) && !isOutdated;
    if ((hasDiskFault || isBeyondRepair || this.mayLeave) && !isDefect) return;
    world.fail('NoMemberStops', `member ${this.id} ${reason}`);
  }

  #options(
    life: Life,
    files: FileSystem,
    directory: DataDirectory,
    network: SimNetwork,
    incarnation: number,
  ): ReplicaOptions {
    const { world, settings, observer, defects, restored } = this.#cluster;
    const { software } = this;
    const clock = this.clock.clockOf(life);
    const scheduler = schedulerOf(world, life);
    const { joins, configuration } = this.#admission;
    const members = [...configuration.voters, ...configuration.learners];
    const { segmentBytes, copiedBytesMax, logCacheBytes } = settings;
    const wal = openWal(files, {
      scheduler,
      clock,
      segmentBytes,
      firstSegmentBytes: Math.min(segmentBytes, 4096),
      cacheBytesMax: logCacheBytes,
      ...(copiedBytesMax !== undefined && { copiedBytesMax }),
      ...(this.keepsTermCopies && { owner: directory }),
    });
    return {
      identity: { cluster: CLUSTER, member: this.id },
      incarnation,
      bootstrap: configuration,
      joins,
      peers: members.map((id) => ({ id, address: `n${id}:2380` })),
      clock,
      scheduler,
      random: randomOf(world, `${this.id}:${this.starts}`, this.#isCopy),
      network: defects.network?.(network, this.id) ?? network,
      createEngine: createRaft,
      openLog: observer.log(this, life, defects.log?.(wal, this.id) ?? wal),
      checkpoints: this.disk.checkpoints.mount(),
      directory: {
        get checkpoint() {
          return directory.checkpoint;
        },
        nextIncarnation: (done) => directory.nextIncarnation(done),
        switchCheckpoint: (name, done) => directory.setCheckpoint(name, done),
      },
      createStateMachine: (checkpoint) => {
        const make = (sink: CheckpointSink) => {
          const machine = makeStateMachine(
            sink,
            settings,
            software,
            directory.identity.localUndone,
          );
          if (settings.carelessClients || settings.callers?.habits?.includes('floods'))
            chargeWork(world, machine);
          return defects.machine?.(machine, this.id) ?? machine;
        };
        return observer.machine(this, life, checkpoint, make);
      },
      hello: (number) =>
        encodeHello({
          member: this.id,
          incarnation: number,
          name: `n${this.id}`,
          version: '0.1.0',
          ...software,
          dataDirectory: this.dataDirectory,
          addresses: settings.addresses ?? {},
        }),
      ...(settings.setsFirstLevel && software),
      ...(restored && { restored }),
      hashCheck: encodeCheckHash,
      heartbeatMs: settings.heartbeatMs,
      electionMs: settings.electionMs,
      requestTimeoutMs: settings.requestTimeoutMs,
      tuning: { ...UNDEFERRED, ...settings.tuning },
      onFatal: (error) => {
        if (life.alive) this.#stop(error.stack ?? error.message);
      },
      log: (text) => world.trace(() => `n${this.id} says: ${text}`),
    };
  }
}

/** Random bytes use a separate stream, so that drawing them does not change any timeout. */
function randomOf(world: World, life: string, isCopy: boolean): Random {
  const numbers = world.stream(`member:${life}`);
  // A copy counts its starts anew, but must not draw the process id of the original.
  const bytes = world.stream(`${isCopy ? 'copy' : 'bytes'}:${life}`);
  return { u32: () => numbers.u32(), fill: (into) => bytes.fill(into) };
}
