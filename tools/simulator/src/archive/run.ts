// A run about the continuous backup. The archiver uses promises, so virtual time advances in
// slices, and promises settle between them. Nothing waits for real I/O, so a seed replays exactly.
import { setImmediate } from 'node:timers/promises';
import { Archive, gapsOf, MemoryTarget, replay } from '@lockstep/backup';
import { BootstrapCheckpoint } from '@lockstep/replica';
import { MemoryCheckpointDisk } from '@lockstep/storage';
import { makeStateMachine, type SimNode } from '../node.ts';
import { type BackupKind, HARMS, LASTING } from '../plan-terms.ts';
import { type RunResult, resultOf } from '../result.ts';
import type { Stream } from '../seed.ts';
import type { Settings } from '../settings.ts';
import { beginLife, type World } from '../world.ts';
import { ArchivedCluster } from './archived-cluster.ts';
import { Claims } from './claims.ts';
import type { BackupFault } from './plan.ts';
import { Bucket } from './target.ts';

const SLICE_US = 50_000;
/** Longer than the archiver waits for a listing that never answers. */
const REST_MS = 15 * 60_000;
const TAKEOVER_MS = 30_000;
/** The most entries that a single member has logged, but not applied. */
const UNAPPLIED_MAX = 2;

export class ArchiveRun {
  readonly #world: World;
  readonly #stream: Stream;
  readonly #settings: Settings;
  readonly #plan: NonNullable<Settings['backup']>;
  readonly #faults: BackupFault[];
  readonly #bucket: Bucket;
  readonly #claims: Claims;
  readonly #clusters: ArchivedCluster[] = [];
  readonly #struck = new Map<string, number>();
  /** The members that any fault has hit. */
  readonly #hit = new Set<SimNode>();

  constructor(world: World, settings: Settings, faults: readonly BackupFault[]) {
    this.#world = world;
    this.#stream = world.stream('archive');
    this.#settings = settings;
    this.#plan = settings.backup!;
    this.#faults = faults.map((fault) => ({ ...fault }));
    this.#bucket = new Bucket(world);
    this.#claims = new Claims(this.#bucket, this.#plan.schedule);
  }

  async run(): Promise<RunResult> {
    const [world, settings, faults] = [this.#world, this.#settings, this.#faults];
    world.trace(() => `${settings.members} members, ${JSON.stringify(this.#plan)}`);
    for (const node of this.#addCluster('original').nodes) node.start();
    for (const fault of faults) this.#after(fault.atMs, () => this.#begin(fault));
    await this.#advance(() => world.nowMs > settings.faultsMs);
    // By then, every excuse for a wrong claim has run out.
    const calmMs = Math.max(settings.faultsMs, this.#claims.troubledUntilMs) + 155_000;
    await this.#advance(() => world.nowMs > calmMs);
    await this.#advance(() => world.nowMs > calmMs + REST_MS || this.#unwell() === undefined);
    const unwell = this.#unwell();
    if (unwell !== undefined) world.fail('BackupHeals', unwell);
    if (world.violation === undefined) await this.#restoreAll();
    const counts = new Map([['claims of safety', this.#claims.checked]]);
    return resultOf(world, { settings, faults, counts, marks: new Map(), struck: this.#struck });
  }

  #addCluster(name: string): ArchivedCluster {
    this.#clusters.push(
      new ArchivedCluster(name, this.#bucket, this.#settings, this.#plan.schedule),
    );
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
        if (world.nowMs < this.#plan.writesUntilMs) cluster.write();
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

  #begin(fault: BackupFault): void {
    if (fault.kind === 'sealed' || fault.kind === 'cutting') {
      const own = this.#world.stream('lasting fault');
      own.pin(fault);
      this.#strikeLasting(fault.kind, own);
      return;
    }
    this.#stream.pin(fault);
    const drawn = this.#stream.pick(this.#plan.kinds);
    fault.kind ??= drawn;
    this.#strike(fault.kind);
  }

  #strike(kind: BackupKind): void {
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

  #strikeLasting(lasting: (typeof LASTING)[number], stream: Stream): void {
    const [bucket, claims] = [this.#bucket, this.#claims];
    const pieces = [...bucket.fates.values()].filter(({ harm }) => harm === undefined);
    const newest = pieces.findLast(({ kind }) => kind === 'snapshot');
    if (newest === undefined) return;
    this.#struck.set(`archive ${lasting}`, 1);
    if (lasting === 'cutting') {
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
    const kind = this.#plan.kinds.find((one) => one === 'down' || one === 'full');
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
        checkpoints: disk.mount(),
        checkpoint: 'restored',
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
