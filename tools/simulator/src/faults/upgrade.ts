import { ProcedureId, writePut } from '@lockstep/adapter-etcd';
import { BinaryWriter, writeCommandHead } from '@lockstep/model';
import type { FinalizeResult } from '@lockstep/replica';
import { hasStarted } from '@lockstep/state-machine';
import type { HeldLevel } from '../invariants/held-level.ts';
import type { SimNode } from '../node.ts';
import type { Oracle } from '../oracle.ts';
import type { Stream } from '../seed.ts';
import type { Settings } from '../settings.ts';
import { CURRENT, holding, isOlder, type Software } from '../software.ts';
import type { Battlefield } from './nemesis.ts';

/** Virtual time in which a healed cluster must accept a finalize. */
const FINALIZE_MS = 60_000;

/** It needs the newest level, and changes nothing there: it joins with a lease that nobody has. */
function newerCommand(): Uint8Array {
  const writer = writeCommandHead(new BinaryWriter(64), ProcedureId.Join, 1);
  const [key, value] = [Buffer.from('newer/1'), Buffer.alloc(0)];
  const flags = { prevKv: false, ignoreValue: false, ignoreLease: false };
  writePut(writer.byteString('nobody').u8(1), { key, value, lease: -1n, ...flags });
  return writer.take();
}

/** A finalize that has not certainly failed. */
interface Attempt {
  /** Members that have had the older release ever since before it began. */
  readonly older: Set<SimNode>;
}

/**
 * Acts as the operator of an upgrade: upgrades members, rolls them back, removes their flag, and
 * finalizes, also at moments when that must be refused.
 */
export class Upgrade {
  readonly #field: Battlefield;
  readonly #oracle: Oracle;
  readonly #level: HeldLevel;
  readonly #older: Software;
  readonly #holding: Software;
  readonly #stream: Stream;
  readonly #ending: 'finalize' | 'roll back' | 'stay';
  /** The operator mostly removes flags and restarts members, so that a single member holds. */
  readonly #removesFlags: boolean;
  readonly #meanMs: number;
  readonly #beginMs: number;
  /** Before this time, the operator tries to keep the level held. */
  readonly #patientUntilMs: number;
  /** Members that have run the new release without the flag. They never get the flag again. */
  readonly #unflagged = new Set<SimNode>();
  readonly #attempts = new Set<Attempt>();
  /** The operator has upgraded every member in order to finalize, and installs no older one. */
  #isFinishing = false;

  constructor(field: Battlefield, oracle: Oracle, level: HeldLevel, settings: Settings) {
    const stream = field.world.stream('upgrade operator');
    this.#field = field;
    this.#oracle = oracle;
    this.#level = level;
    this.#older = { featureLevel: level.held };
    this.#holding = holding(level.held);
    this.#stream = stream;
    this.#ending = stream.pick(['finalize', 'roll back', 'stay'] as const);
    this.#removesFlags = stream.chance(1 / 3);
    this.#meanMs = stream.pick([600, 600, 2000]);
    this.#beginMs = settings.calmMs ?? 0;
    this.#patientUntilMs = settings.faultsMs * (0.3 + stream.fraction());
    level.objection = () => this.#objection();
    level.risen = () => field.world.after(1, undefined, 'operator', () => this.#upgradeTheRest());
  }

  /** Call it before the nodes start. A majority holds the level or is older. */
  start(): void {
    const { nodes } = this.#field;
    const olderShare = this.#stream.pick([0, 0, 0.5, 1]);
    const unflagged = this.#stream.chance(0.4) ? Math.floor((this.#voters - 1) / 2) : 0;
    for (const [at, node] of this.#stream.shuffled(nodes).entries()) {
      if (at < unflagged) this.#install(node, CURRENT);
      else this.#install(node, this.#stream.chance(olderShare) ? this.#older : this.#holding);
    }
    this.#field.later(this.#beginMs, () => this.#next());
  }

  join(node: SimNode): void {
    const isOld = !this.#level.hasRisen && this.#stream.chance(0.3);
    this.#install(node, isOld && !this.#isFinishing ? this.#older : this.#holding);
  }

  /** Call it when the faults end. Healing starts the members again. */
  settle(): void {
    if (this.#ending === 'stay' || this.#level.hasRisen) return;
    this.#isFinishing = this.#ending === 'finalize';
    this.#oracle.count(`upgrade ends: ${this.#ending}`);
    for (const node of this.#field.nodes) {
      const software = this.#ending === 'roll back' ? this.#older : this.#newerOf(node);
      if (node.software === software) continue;
      node.crash(false);
      this.#install(node, software);
    }
  }

  /** FinalizeEnds: call it when the cluster is at rest. */
  finish(): void {
    const { world, nodes } = this.#field;
    const present = nodes.filter(({ retired }) => !retired);
    const isRunning = (id: number): boolean => present.some((node) => node.id === id);
    const records = present[0]?.replica?.state.members() ?? [];
    if (this.#ending !== 'finalize') return;
    if (!records.every((one) => hasStarted(one) && isRunning(one.id))) return;
    const endUs = world.nowUs + FINALIZE_MS * 1000;
    let last: FinalizeResult | undefined;
    while (!this.#level.hasRisen && world.violation === undefined && world.nowUs < endUs) {
      this.#finalize(this.#stream.pick(present), (result) => {
        last = result;
      });
      world.run(world.nowUs + 1_000_000);
    }
    if (!this.#level.hasRisen)
      world.fail('FinalizeEnds', `the last result: ${JSON.stringify(last)}`);
  }

  get #voters(): number {
    return this.#oracle.configurations.current.voters.length;
  }

  get #staying(): SimNode[] {
    return this.#field.nodes.filter(({ mayLeave }) => !mayLeave);
  }

  #objection(): string | undefined {
    const staying = this.#staying;
    const holder = staying.find((node) => !this.#unflagged.has(node));
    const olderOf = ({ older }: Attempt) => staying.find((node) => older.has(node));
    const blockers = [...this.#attempts].map(olderOf);
    if (holder === undefined || blockers.includes(undefined)) return undefined;
    return blockers.length === 0
      ? `member ${holder.id} has never allowed it, and no finalize is open`
      : `member ${blockers.at(-1)!.id} has had the older release since before the finalize`;
  }

  #next(): void {
    this.#field.later(this.#stream.exponential(this.#meanMs), () => {
      const { nodes } = this.#field;
      const older = nodes.filter(({ software, retired }) => isOlder(software) && !retired);
      this.#act(this.#stream.pick(older.length > 0 && this.#stream.chance(0.6) ? older : nodes));
      this.#next();
    });
  }

  #act(node: SimNode): void {
    const { world, nodes } = this.#field;
    const isPatient = world.nowMs < this.#patientUntilMs;
    const draw = this.#removesFlags ? this.#stream.between(28, 72) : this.#stream.below(100);
    if (this.#level.hasRisen) {
      // The flag is now below the cluster's level.
      if (draw < 30) this.#restart(node, node.software);
      else if (draw < 40) this.#finalize(node);
    } else if (isOlder(node.software)) this.#restart(node, this.#newerOf(node));
    else if (draw < 30) {
      if (draw < 15) this.#restart(node, this.#older);
      else this.#field.wires.silently(() => this.#restart(node, this.#older));
      // The member's record, and perhaps its connections, still show the new release.
      for (const asked of nodes) this.#finalize(asked);
    } else if (draw < 60) {
      const holders = this.#staying.filter((each) => !this.#unflagged.has(each));
      const mayDrop = this.#oracle.history.lastIndex > 0 && (!isPatient || holders.length > 1);
      this.#restart(node, mayDrop ? CURRENT : node.software);
    } else if (draw < 70) node.replica?.submit(newerCommand());
    else if (!isPatient || nodes.some(({ software }) => isOlder(software))) this.#finalize(node);
  }

  #finalize(node: SimNode, done?: (result: FinalizeResult) => void): void {
    const { world, nodes } = this.#field;
    const { replica, life } = node;
    if (!node.isUp || isOlder(node.software)) return;
    const attempt = { older: new Set(nodes.filter(({ software }) => isOlder(software))) };
    this.#attempts.add(attempt);
    world.trace(() => `n${node.id} is asked to finalize`);
    replica?.finalizeLevel((result) => {
      if (!life.alive) return;
      world.trace(() => `n${node.id} ends the finalize: ${JSON.stringify(result)}`);
      const reason = result.kind === 'refused' ? ` (${result.obstacles[0]?.reason})` : '';
      this.#oracle.count(`finalize ${result.kind}${reason}`);
      const mayApply = result.kind === 'failed' ? result.error.outcome === 'unknown' : !reason;
      if (!mayApply) this.#attempts.delete(attempt);
      done?.(result);
    });
  }

  #newerOf(node: SimNode): Software {
    return this.#unflagged.has(node) ? CURRENT : this.#holding;
  }

  #restart(node: SimNode, software: Software): void {
    if (isOlder(software)) this.#oracle.count('members rolled back');
    const forMs = this.#stream.pick([5, 300, 2500]) * (0.5 + this.#stream.fraction());
    this.#field.down(node, this.#stream.chance(0.3), forMs);
    this.#install(node, software);
  }

  #install(node: SimNode, software: Software): void {
    this.#field.world.trace(() => `n${node.id} gets ${JSON.stringify(software)}`);
    node.software = software;
    if (software === CURRENT) this.#unflagged.add(node);
    if (!isOlder(software)) for (const { older } of this.#attempts) older.delete(node);
  }

  /** A rollback that raced with the rise came too late. */
  #upgradeTheRest(): void {
    for (const node of this.#field.nodes.filter(({ software }) => isOlder(software))) {
      const wasRunning = node.life.alive;
      this.#oracle.count('members rolled back too late');
      // Callbacks of the crash may start the node at once.
      this.#install(node, this.#newerOf(node));
      node.crash(false);
      if (wasRunning) node.start();
    }
  }
}
