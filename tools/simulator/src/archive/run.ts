// A run about the continuous backup. The archiver uses promises, so virtual time advances in
// slices, and promises settle between them. Nothing waits for real I/O, so a seed replays exactly.
import { setImmediate } from 'node:timers/promises';
import { Archive, gapsOf, MemoryTarget, replay } from '@lockstep/backup';
import { BootstrapCheckpoint } from '@lockstep/replica';
import { MemoryCheckpointDisk } from '@lockstep/storage';
import { makeStateMachine, type SimNode } from '../node.ts';
import type { RunOptions, RunResult } from '../run.ts';
import type { Stream } from '../seed.ts';
import { drawSettings, type Settings } from '../settings.ts';
import { beginLife, World } from '../world.ts';
import { ArchivedCluster, type Schedule } from './archived-cluster.ts';
import { Claims } from './claims.ts';
import { Bucket, type Outage } from './target.ts';

export const ARCHIVE_SEEDS_FROM = 20_000_000;

/** A million seeds in a row, and every twentieth after them. */
export const isArchiveSeed = (seed: number): boolean =>
  seed >= ARCHIVE_SEEDS_FROM && (seed < ARCHIVE_SEEDS_FROM + 1_000_000 || seed % 20 === 0);

/** From here on, some runs also have unreadable files, or a target that cuts every snapshot. */
export const LASTING_FAULTS_FROM = 20_500_000;
const LASTING = ['sealed', 'cutting'] as const;
const SLICE_US = 50_000;
const FAULTS_MS = 120_000;
/** Longer than the archiver waits for a listing that never answers. */
const REST_MS = 15 * 60_000;
const TAKEOVER_MS = 30_000;
/** The most entries that a single member has logged, but not applied. */
const UNAPPLIED_MAX = 2;
const HARMS = ['lost', 'cut', 'rotted'] as const;
const OUTAGES: readonly Outage[] = [
  'down',
  'full',
  'unreadable',
  'locked',
  'late',
  'hung',
  'reply lost',
];
const KINDS = [...HARMS, ...OUTAGES, 'kill', 'kill all', 'isolate', 'copy'] as const;
type Kind = (typeof KINDS)[number];

export class ArchiveRun {
  readonly #world: World;
  readonly #stream: Stream;
  readonly #settings: Settings;
  readonly #schedule: Schedule;
  readonly #kinds: readonly Kind[];
  readonly #lasting: (typeof LASTING)[number] | undefined;
  readonly #bucket: Bucket;
  readonly #claims: Claims;
  readonly #clusters: ArchivedCluster[] = [];
  readonly #struck = new Map<string, number>();
  /** The members that any fault has hit. */
  readonly #hit = new Set<SimNode>();
  #writesUntilMs = 0;

  constructor({ seed, trace }: RunOptions) {
    const world = new World(seed, trace);
    const stream = world.stream('archive');
    const drawn = drawSettings(world);
    this.#world = world;
    this.#stream = stream;
    // Raft is tested by the other seeds. Here it runs slowly, so that minutes are cheap.
    this.#settings = {
      ...drawn,
      ...{ members: stream.pick([1, 1, 3]), heartbeatMs: 500, electionMs: 2500 },
      ...{ carelessClients: 0, preferredLeaders: '', setsFirstLevel: true },
      weather: { ...drawn.weather, tailShare: 0, lossShare: 0, ghostShare: 0 },
      tuning: { logEntriesMax: stream.pick([15, 100_000]), logEntriesTrailing: 5 },
    };
    this.#kinds = stream.shuffled(KINDS).slice(0, stream.pick([1, 2, 4, 8]));
    this.#lasting =
      seed < LASTING_FAULTS_FROM
        ? undefined
        : world.stream('lasting').pick([...LASTING, undefined]);
    this.#schedule = {
      snapshotIntervalMs: stream.pick([15_000, 50_000, 3_600_000, 3_600_000]),
      retentionMs: stream.pick([60_000, 150_000]),
      // A frequent read-back would hide what the listing misses.
      readWithinMs: this.#kinds.includes('rotted') || this.#lasting ? 150_000 : 3_600_000,
    };
    if (this.#lasting === 'sealed' && world.stream('lasting schedule').chance(0.7)) {
      // A scheduled snapshot would hide that no repair comes.
      this.#schedule = { ...this.#schedule, snapshotIntervalMs: 3_600_000, retentionMs: 3_600_000 };
    }
    this.#bucket = new Bucket(world);
    this.#claims = new Claims(this.#bucket, this.#schedule);
  }

  async run(): Promise<RunResult> {
    const [world, stream] = [this.#world, this.#stream];
    world.trace(() => `${this.#settings.members} members, ${JSON.stringify(this.#schedule)}`);
    for (const node of this.#addCluster('original').nodes) node.start();
    const kinds = this.#kinds;
    for (let left = stream.between(1, 3 * kinds.length); left > 0; left--) {
      this.#after(stream.below(FAULTS_MS), () => this.#strike(stream.pick(kinds)));
    }
    if (this.#lasting !== undefined) {
      const own = world.stream('lasting fault');
      this.#after(own.below(FAULTS_MS), () => this.#strikeLasting(own));
    }
    this.#writesUntilMs = stream.pick([0.5, 1, 1.5]) * FAULTS_MS;
    await this.#advance(() => world.nowMs > FAULTS_MS);
    // By then, every excuse for a wrong claim has run out.
    const calmMs = Math.max(FAULTS_MS, this.#claims.troubledUntilMs) + 155_000;
    await this.#advance(() => world.nowMs > calmMs);
    await this.#advance(() => world.nowMs > calmMs + REST_MS || this.#unwell() === undefined);
    const unwell = this.#unwell();
    if (unwell !== undefined) world.fail('BackupHeals', unwell);
    const { digest, events, nowMs: virtualMs, seed } = world;
    if (world.violation === undefined) await this.#restoreAll();
    const { violation } = world;
    return {
      ...{ seed, violation, digest, events, virtualMs, settings: this.#settings },
      verdict: violation === undefined ? 'passed' : 'failed',
      counts: new Map([['claims of safety', this.#claims.checked]]),
      ...{ marks: new Map(), struck: this.#struck, faults: [] },
    };
  }

  #addCluster(name: string): ArchivedCluster {
    this.#clusters.push(new ArchivedCluster(name, this.#bucket, this.#settings, this.#schedule));
    return this.#clusters.at(-1)!;
  }

  async #advance(isDone: () => boolean): Promise<void> {
    const world = this.#world;
    while (world.violation === undefined && !isDone()) {
      for (let slice = 0; slice < 20; slice++) {
        world.run(world.nowUs + SLICE_US);
        await setImmediate();
      }
      for (const cluster of this.#clusters) {
        if (world.nowMs < this.#writesUntilMs) cluster.write();
        this.#claims.check(cluster);
        this.#checkCalm(cluster);
      }
    }
  }

  get #isHarmed(): boolean {
    return [...HARMS, ...LASTING, 'copy'].some((kind) => this.#struck.has(`archive ${kind}`));
  }

  #checkCalm(cluster: ArchivedCluster): void {
    if (this.#isHarmed) return;
    for (const [node, { progress, behindMs }] of cluster.statuses()) {
      if (progress?.damage) this.#world.fail('NoFalseDamage', progress.damage.reason);
      const isSpared = this.#hit.size <= 1 && !this.#hit.has(node);
      if (isSpared && progress?.end && behindMs > TAKEOVER_MS) {
        this.#world.fail('HealthyMemberUploads', `n${node.id} is ${behindMs} ms behind`);
      }
    }
  }

  #strike(kind: Kind): void {
    const [world, stream, bucket] = [this.#world, this.#stream, this.#bucket];
    const cluster = stream.pick(this.#clusters);
    const { nodes, wires } = cluster;
    const uploader = cluster.statuses().find(([{ id }, status]) => status.uploader === id)?.[0];
    const node = (stream.chance(0.7) && uploader) || stream.pick(nodes);
    if (kind === 'lost' || kind === 'cut' || kind === 'rotted') {
      const wanted = stream.pick(['log', 'snapshot']);
      const pieces = [...bucket.fates.values()].filter((one) => one.kind === wanted && !one.harm);
      if (pieces.length === 0) return;
      bucket.harm(stream.pick(pieces.slice(stream.pick([0, 0, -1]))), kind);
      this.#hinderRepair();
    } else if (kind === 'copy') {
      if (nodes.length > 1 || this.#clusters.length > 1 || !node.isUp) return;
      this.#copy(node);
    } else {
      const isOutage = kind !== 'kill' && kind !== 'kill all' && kind !== 'isolate';
      const forMs = stream.pick(isOutage ? [3000, 30_000, 100_000] : [100, 3000, 30_000]);
      const hitsAll = kind === 'kill all' || (isOutage && stream.chance(0.5));
      const untilMs = world.nowMs + forMs;
      world.trace(() => `${kind} for ${forMs} ms at ${hitsAll ? 'all' : `n${node.id}`}`);
      this.#claims.troubledUntilMs = Math.max(this.#claims.troubledUntilMs, untilMs);
      for (const one of hitsAll ? nodes : [node]) this.#hit.add(one);
      if (isOutage) bucket.outages.push({ kind, at: hitsAll ? undefined : node, untilMs });
      else if (kind === 'isolate') {
        for (const { id } of nodes.filter((other) => other !== node)) {
          wires.clog(id, node.id);
          wires.clog(node.id, id);
        }
        this.#after(forMs, () => wires.calm(nodes.map(({ id }) => id)));
      } else for (const one of hitsAll ? nodes : [node]) this.#restart(one, forMs);
    }
    this.#struck.set(`archive ${kind}`, (this.#struck.get(`archive ${kind}`) ?? 0) + 1);
  }

  #strikeLasting(stream: Stream): void {
    const [bucket, claims] = [this.#bucket, this.#claims];
    const pieces = [...bucket.fates.values()].filter(({ harm }) => harm === undefined);
    const newest = pieces.findLast(({ kind }) => kind === 'snapshot');
    if (newest === undefined) return;
    this.#struck.set(`archive ${this.#lasting}`, 1);
    if (this.#lasting === 'cutting') {
      bucket.harm(newest, 'cut');
      bucket.cutsUntilMs = this.#world.nowMs + 100_000;
      claims.troubledUntilMs = Math.max(claims.troubledUntilMs, bucket.cutsUntilMs);
    } else if (stream.chance(0.7))
      bucket.harm(stream.pick([newest, stream.pick(pieces)]), 'sealed');
    else {
      // The provider's key is lost, so the notes cannot be read either.
      for (const name of bucket.files.keys()) bucket.sealed.add(name);
      for (const piece of pieces) bucket.harm(piece, 'sealed');
    }
  }

  /** What damages a piece often keeps the check or the repair from working, too. */
  #hinderRepair(): void {
    const world = this.#world;
    const kind = this.#kinds.find((one) => one === 'down' || one === 'full');
    if (kind === undefined || world.stream(`hinder ${world.nowUs}`).chance(0.5)) return;
    const untilMs = world.nowMs + 100_000;
    world.trace(() => `${kind} until ${untilMs} at all`);
    this.#bucket.outages.push({ kind, at: undefined, untilMs });
    this.#claims.troubledUntilMs = Math.max(this.#claims.troubledUntilMs, untilMs);
  }

  #restart(node: SimNode, afterMs: number): void {
    node.crash(this.#stream.chance(0.5));
    this.#after(afterMs, () => node.start());
  }

  /** A copy of the only member's disk starts beside it, with the same target. */
  #copy(node: SimNode): void {
    const [stream, claims] = [this.#stream, this.#claims];
    claims.forkIndex = node.replica!.state.appliedIndex + UNAPPLIED_MAX;
    claims.troubledUntilMs = Math.max(claims.troubledUntilMs, this.#world.nowMs + 20_000);
    this.#world.trace(() => `the disk is copied at index ${claims.forkIndex}`);
    if (stream.chance(0.5)) this.#restart(node, stream.pick([100, 20_000]));
    const copy = this.#addCluster('copy').nodes[0]!;
    node.disk.files.copyTo(copy.disk.files);
    node.disk.checkpoints.copyTo(copy.disk.checkpoints);
    this.#after(stream.pick([100, 100, 20_000]), () => copy.start());
  }

  #unwell(): string | undefined {
    for (const [{ id }, status] of this.#clusters.flatMap((cluster) => cluster.statuses())) {
      const { progress, behindMs, failure, differs, unchecked } = status;
      const isWell = progress?.end && behindMs === 0 && !(failure ?? differs ?? unchecked);
      if (!isWell) return `n${id} still says ${JSON.stringify(status)}`;
    }
  }

  /** Production's restore, which compares the state hashes, must give each cluster's last write. */
  async #restoreAll(): Promise<void> {
    const world = this.#world;
    const target = new MemoryTarget();
    for (const [name, bytes] of this.#bucket.files) {
      if (!this.#bucket.sealed.has(name)) target.files.set(name, bytes);
    }
    const archive = await Archive.open(target);
    for (const cluster of this.#clusters) {
      const [node, { progress }] = cluster.statuses()[0]!;
      const timeline = archive.timeline(progress!.timeline);
      const disk = new MemoryCheckpointDisk({
        random: this.#stream,
        scheduler: { post: queueMicrotask },
      });
      const checkpoint = await BootstrapCheckpoint.begin({
        images: disk.mount(),
        image: 'restored',
        clock: node.clock.clockOf(beginLife(0)),
        createStateMachine: (sink) => makeStateMachine(sink, this.#settings),
      });
      await replay(archive, timeline, progress!.end!.last, checkpoint).catch(({ message }) =>
        world.fail('SafePointRestores', message),
      );
      if (checkpoint.machine.revision !== node.replica!.state.revision) {
        world.fail('SafePointRestores', `the ${cluster.name} is restored at another revision`);
      }
      const lost = this.#isHarmed ? undefined : gapsOf(timeline).find(({ isLost }) => isLost);
      if (lost) world.fail('NoFalseDamage', `no note records the gap after ${lost.after.index}`);
    }
  }

  #after(ms: number, run: () => void): void {
    this.#world.after(ms * 1000, undefined, 'archive fault', run);
  }
}
