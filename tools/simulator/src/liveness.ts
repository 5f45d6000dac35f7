import { ProcedureId, writePut } from '@lockstep/adapter-etcd';
import { BinaryWriter, writeCommandHead } from '@lockstep/model';
import type { Nemesis } from './faults/nemesis.ts';
import { GRACE_US } from './invariants/messages.ts';
import type { SimNode } from './node.ts';
import type { Oracle } from './oracle.ts';
import type { Stream } from './seed.ts';
import type { Settings } from './settings.ts';
import { timedOf } from './timed.ts';
import type { Workload } from './workload/workload.ts';
import type { World } from './world.ts';

/** Virtual time in which a healed cluster must come to rest: elections, snapshots, recoveries. */
const REST_MS = 60_000;
/** The workload's longest TTL, plus any grace period that a lease can get. */
const LEASES_MS = 15_000;

export interface LivenessOptions {
  readonly world: World;
  readonly oracle: Oracle;
  readonly nodes: readonly SimNode[];
  readonly nemesis: Nemesis;
  readonly workload: Workload;
  readonly settings: Settings;
  /** Runs in the healed cluster, before the leases must end. */
  readonly healed?: (() => void) | undefined;
}

/**
 * Checks Progress. First a random quorum, the core, heals while the rest stays broken. The core
 * must come to rest: one leader, a new write from each member, and equal state. Then the rest
 * heals, all members must come to rest, and every request must be answered.
 */
export class Liveness {
  readonly #options: LivenessOptions;
  readonly #stream: Stream;
  readonly #written = new Set<SimNode>();

  constructor(options: LivenessOptions) {
    this.#options = options;
    this.#stream = options.world.stream('liveness');
  }

  /** Returns whether the whole cluster came to rest. */
  run(): boolean {
    const { world, workload, nemesis, nodes } = this.#options;
    workload.stop();
    const core = this.#chooseCore();
    if (core !== undefined) {
      world.trace(() => `a core heals: ${core.map(({ id }) => `n${id}`).join(' ')}`);
      nemesis.heal(new Set(core));
      for (const node of nodes) if (!core.includes(node)) this.#breakFurther(node, core);
      this.#writeAll(core);
      const isAtRest = (): boolean => core.every((node) => this.#isAtRest(node, nodes));
      if (!this.#reach('the core', isAtRest)) return false;
    }
    world.trace(() => 'everything heals');
    if (this.#options.settings.losesTerms) nemesis.membership.startAbsent();
    nemesis.heal(new Set(nodes));
    this.#written.clear();
    this.#writeAll(this.#present);
    const isOver = () => {
      const present = this.#present;
      return this.#nothingWaits && present.every((node) => this.#isAtRest(node, present));
    };
    if (!this.#reach('the cluster', isOver)) return false;
    this.#checkEqual();
    this.#options.healed?.();
    this.#clientsSettle();
    this.#queuesDrain();
    if (this.#stream.chance(0.3)) this.#leasesEnd();
    return true;
  }

  /** QueueDrains: no client renews or asks any more, so every bridged lock becomes free. */
  #queuesDrain(): void {
    const { world, oracle } = this.#options;
    const left = (): string[] =>
      [...oracle.bridgedLocks, oracle.consul?.locks].flatMap((lock) => lock?.contenders ?? []);
    if (world.violation !== undefined || left().length === 0) return;
    world.run(world.nowUs + LEASES_MS * 1000, () => left().length === 0);
    if (left().length > 0) world.fail('QueueDrains', `still queued: ${left().join(', ')}`);
  }

  /**
   * Picks a random majority of the voters. Damaged members are excluded, because they do not count
   * until they have caught up. Undefined if there are too few, or the membership is changing.
   */
  #chooseCore(): SimNode[] | undefined {
    const { oracle, nodes, nemesis } = this.#options;
    const { voters } = oracle.configurations.current;
    if (nemesis.membership.isChanging || voters.length < 3) return undefined;
    const sound = nodes.filter((node) => {
      const whole = !node.damaged && !node.mayLeave && !node.isWiped && !node.retired;
      return whole && voters.includes(node.id);
    });
    const size = Math.floor(voters.length / 2) + 1;
    if (sound.length < size) return undefined;
    return this.#stream.shuffled(sound).slice(0, size);
  }

  /**
   * Crashes or partitions a member outside the core, or leaves it as it is. It must not stay
   * connected to only part of the core: as a leader, it could legitimately keep that part.
   */
  #breakFurther(node: SimNode, core: readonly SimNode[]): void {
    const { wires } = this.#options.nemesis;
    const drawn = this.#stream.pick(['down', 'down', 'mute', 'deaf', 'cut', 'as it is']);
    const isPartial = core.some(
      ({ id }) => wires.isClogged(id, node.id) || wires.isClogged(node.id, id),
    );
    const way = isPartial && drawn === 'as it is' ? 'cut' : drawn;
    if (way === 'down') node.crash(this.#stream.chance(0.5));
    for (const { id } of core) {
      if (way === 'mute' || way === 'cut') wires.clog(node.id, id);
      if (way === 'deaf' || way === 'cut') wires.clog(id, node.id);
    }
  }

  /** Runs until `isReached`. Returns false after a violation or a timeout. */
  #reach(who: string, isReached: () => boolean): boolean {
    const { world, nemesis, oracle } = this.#options;
    const startUs = world.nowUs;
    world.run(startUs + REST_MS * 1000, isReached);
    if (world.violation !== undefined) return false;
    if (isReached()) {
      const ms = Math.round((world.nowUs - startUs) / 1000);
      oracle.most(`ms until ${who} rests`, ms);
      return true;
    }
    // Halting is correct if the damage is beyond repair.
    const halts = nemesis.atlas.beyond && this.#options.nodes.some(({ damaged }) => damaged);
    if (!halts && !this.#isEntryLost())
      world.fail('Progress', `${who} is not at rest: ${this.#whyNot()}`);
    return false;
  }

  /**
   * The atlas may corrupt one member's checkpoint and another's log. If a third lags, an entry can
   * be lost: the first member has compacted it, and all other logs end before it.
   */
  #isEntryLost(): boolean {
    const present = this.#present;
    const bare = present.filter(
      ({ replica, damaged }) =>
        damaged && replica?.status().health === 'checkpoint is being replaced',
    );
    const others = present.filter((node) => !bare.includes(node));
    const ends = others.map(({ replica }) => replica?.status().lastIndex ?? Infinity);
    const wanted = Math.max(...ends) + 1;
    const isCompacted = bare.length > 0 && bare.every(({ log }) => log!.firstIndex() > wanted);
    return isCompacted && others.some(({ damaged }) => damaged);
  }

  #writeAll(nodes: readonly SimNode[]): void {
    const { world } = this.#options;
    const endUs = world.nowUs + REST_MS * 1000;
    for (const node of nodes) this.#writeUntilDone(node, endUs);
  }

  #writeUntilDone(node: SimNode, endUs: number): void {
    const { world, oracle } = this.#options;
    world.after(200_000, undefined, 'last-write', () => {
      const { replica } = node;
      if (world.nowUs > endUs || node.retired || this.#written.has(node)) return;
      const again = (): void => this.#writeUntilDone(node, endUs);
      if (!node.isUp || replica === undefined) {
        again();
        return;
      }
      let isOver = false;
      node.onEnd(() => {
        if (!isOver) again();
      });
      const writer = writeCommandHead(new BinaryWriter(64), ProcedureId.Put, 1);
      const [key, value] = [Buffer.from(`last-${node.id}`), Buffer.from('x')];
      const flags = { prevKv: false, ignoreValue: false, ignoreLease: false };
      writePut(writer, { key, value, lease: 0n, ...flags });
      const done = (): void => {
        isOver = true;
        this.#written.add(node);
      };
      const failed = (): void => {
        isOver = true;
        again();
      };
      oracle.commands.submit(node, replica, writer.take(), (outcome) => {
        if (outcome?.kind !== 'done') failed();
        else oracle.commands.readIndex(node, replica, done, failed);
      });
    });
  }

  get #present(): SimNode[] {
    return this.#options.nodes.filter((node) => !node.retired);
  }

  get #nothingWaits(): boolean {
    const { oracle, workload } = this.#options;
    return oracle.commands.waiting === 0 && workload.busy === 0;
  }

  /** The node has done its write, follows the group's leader, and has applied the whole history. */
  #isAtRest(node: SimNode, group: readonly SimNode[]): boolean {
    const { replica } = node;
    if (!node.isUp || replica === undefined || !this.#written.has(node)) return false;
    const { history, configurations } = this.#options.oracle;
    const { raft, state } = replica;
    if (state.appliedIndex !== history.lastIndex || raft.commit !== history.lastIndex) return false;
    if (configurations.current.votersOutgoing.length > 0) return false;
    const leader = group.find(({ id }) => id === raft.leader)?.replica;
    if (leader === undefined || leader.raft.role !== 'leader') return false;
    if (raft.lastIndex !== leader.raft.lastIndex || raft.term !== leader.raft.term) return false;
    return replica.status().health === 'ok';
  }

  #checkEqual(): void {
    const { world, oracle } = this.#options;
    const { history, commands } = oracle;
    const hashes = this.#present.map((node) => node.replica?.state.stateHash());
    if (hashes.some((hash) => hash !== history.hashAt(history.lastIndex))) {
      world.fail('StateHash', `at the end: ${hashes.join(' ')}`);
    }
    commands.checkKept(history.lastIndex);
  }

  /** Lets messages in flight arrive. Clients then check that they have missed nothing. */
  #clientsSettle(): void {
    const { world, workload } = this.#options;
    world.run(world.nowUs + GRACE_US + 500_000);
    if (world.violation === undefined) workload.settled();
  }

  /** LeaseEventually: renewals have stopped, so everything with a TTL must expire. */
  #leasesEnd(): void {
    const { world, workload } = this.#options;
    workload.release();
    const left = (): string[] => this.#present.flatMap((node) => timedOf(node));
    const endUs = world.nowUs + LEASES_MS * 1000;
    // Check only once a second, because `left` scans all leases.
    while (world.violation === undefined && left().length > 0 && world.nowUs < endUs) {
      world.run(world.nowUs + 1_000_000);
    }
    if (world.violation !== undefined || left().length === 0) return;
    world.fail(
      'LeaseEventually',
      `still there ${LEASES_MS} ms after the end: ${left().join(', ')}`,
    );
  }

  /** Roles, terms and logs of all members. */
  #whyNot(): string {
    const { oracle, workload } = this.#options;
    const { commands, history, configurations } = oracle;
    const open = `${commands.waiting} commands and ${workload.busy} clients wait`;
    const { voters, votersOutgoing, learners } = configurations.current;
    const lists = `voters ${voters.join()} (${votersOutgoing.join()}) learners ${learners.join()}`;
    const members = this.#present.map((node) => this.#describe(node));
    const written = [...this.#written].map(({ id }) => `n${id}`).join(' ');
    const last = `history ends at ${history.lastIndex}, ${lists}`;
    return `last writes of ${written}, ${open}, ${last}; ${members.join('; ')}`;
  }

  #describe(node: SimNode): string {
    const status = node.replica?.status();
    if (status === undefined) return `n${node.id} is not open (${node.stopped ?? 'starting'})`;
    const { role, term, leader, lastIndex, commitIndex, appliedIndex, health, peers } = status;
    const place = `last ${lastIndex} commit ${commitIndex} applied ${appliedIndex}`;
    const stopped = node.stopped === undefined ? '' : ` stopped: ${node.stopped}`;
    const closing = node.isClosing ? ' closing' : '';
    const contact = node.replica?.inContact === true ? 'in contact' : 'no contact';
    const links = peers.map(({ id, state, match, connected }) =>
      connected ? `n${id} ${state} ${match}` : `n${id} not linked`,
    );
    const state = `${role} of ${leader} term ${term} ${place} ${health} ${contact}`;
    return `n${node.id} ${state} (${links.join(', ')})${stopped}${closing}`;
  }
}
