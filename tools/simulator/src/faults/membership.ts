import {
  encodeAddMember,
  encodePeerAddressHint,
  encodeRemoveMember,
  encodeUpdateMember,
  type MembershipOutcome,
} from '@lockstep/state-machine';
import type { SimNode } from '../node.ts';
import type { Oracle } from '../oracle.ts';
import type { World } from '../world.ts';

/** The most members that a run may have, including removed ones. */
const MEMBERS_MAX = 9;

/** Acts as the operator: adds learners, promotes them and removes members. */
export class Membership {
  readonly #world: World;
  readonly #oracle: Oracle;
  readonly #nodes: readonly SimNode[];
  readonly #admit: (id: number) => void;
  readonly #isEnsemble: boolean;
  #count: number;
  #settling = false;
  /** Requests that are pending or have an unknown outcome. */
  #open = 0;
  /** Members whose demotion was requested. It may take effect at any time. */
  readonly #demoted = new Set<number>();
  hasShrunk = false;
  /** Whether disks may be damaged after a member was removed or demoted. */
  allowsLateDamage = false;

  constructor(
    world: World,
    oracle: Oracle,
    nodes: readonly SimNode[],
    isEnsemble: boolean,
    admit: (id: number) => void,
  ) {
    this.#world = world;
    this.#oracle = oracle;
    this.#nodes = nodes;
    this.#admit = admit;
    this.#isEnsemble = isEnsemble;
    this.#count = nodes.length;
    oracle.configurations.changed = () => this.#changed();
  }

  /**
   * True while the configuration may still change: a request is pending or has an unknown outcome,
   * or the configuration does not match the member records yet.
   */
  get isChanging(): boolean {
    const { current } = this.#oracle.configurations;
    if (this.#open > 0 || current.votersOutgoing.length > 0) return true;
    const states = this.#nodes.map(({ replica }) => replica?.state);
    const newest = states.reduce((a, b) =>
      (b?.appliedIndex ?? 0) > (a?.appliedIndex ?? 0) ? b : a,
    );
    const records = newest?.members() ?? [];
    const wanted = records.map(({ id, learner }) => `${id}${learner ? '?' : ''}`).sort();
    const learners = current.learners.map((id) => `${id}?`);
    return wanted.join() !== [...current.voters.map(String), ...learners].sort().join();
  }

  /** After a voter has left, the damaged members must be a minority of those that remain. */
  survivesDamage(victim: SimNode): boolean {
    if (!this.hasShrunk) return true;
    if (!this.allowsLateDamage || this.isChanging || victim.mayLeave) return false;
    const { voters } = this.#oracle.configurations.current;
    const sound = this.#nodes.filter(
      (node) => voters.includes(node.id) && node !== victim && !node.damaged && !node.mayLeave,
    );
    return sound.length * 2 > voters.length;
  }

  /** Starts the learners that never ran. A member that has lost its term waits for them too. */
  startAbsent(): void {
    for (const id of this.#oracle.configurations.current.learners) {
      if (!this.#nodes.some((node) => node.id === id)) this.#admit(id);
    }
  }

  /** Adds a learner and promotes it after `forMs`. `then` runs with the promotion. */
  grow(forMs: number, then: () => void = () => {}): void {
    if (this.#count >= MEMBERS_MAX) return;
    this.#count += 1;
    const name = `n${this.#count}`;
    const etcdId = BigInt(this.#count + 1000);
    const server = this.#serverLine(this.#count);
    const added = { name, etcdId, peerAddress: `${name}:2380`, learner: true };
    const command = encodeAddMember({ ...added, ...server });
    if (server !== undefined) this.#hintAddresses();
    this.#ask(undefined, command, (id) => {
      // The run is ending, and a learner that never starts does no harm.
      if (this.#settling) return;
      this.#world.trace(() => `n${id} is added`);
      this.#admit(id);
      this.#after(forMs, () => {
        this.#setLearner(id, false);
        then();
      });
    });
  }

  /** Never below two voters, and not while a damaged member may be unable to vote. */
  shrink(victim: SimNode, forMs: number): void {
    if (!this.#mayLoseVoter(victim, 3)) return;
    this.#remove(victim, forMs);
  }

  /**
   * Adds a new member, then removes the victim. With `atOnce`, the promotion and the removal are
   * requested together, so that they can share a joint configuration.
   */
  replace(victim: SimNode, forMs: number, atOnce: boolean): void {
    if (!this.#mayLoseVoter(victim, 2) || this.#count >= MEMBERS_MAX) return;
    const remove = (): void => {
      if (this.#mayLoseVoter(victim, 3)) this.#remove(victim, forMs);
    };
    if (atOnce) this.grow(forMs, remove);
    else {
      this.grow(forMs / 2);
      this.#after(forMs, remove);
    }
  }

  /** Demotes a voter to learner, and promotes it again after `forMs`. */
  demote(victim: SimNode, forMs: number): void {
    if (!this.#mayLoseVoter(victim, 3)) return;
    this.hasShrunk = true;
    this.#demoted.add(victim.id);
    this.#setLearner(victim.id, true);
    this.#after(forMs, () => this.#setLearner(victim.id, false));
  }

  /**
   * Restarts a member on an empty disk under its old id. Every peer must refuse it. The operator
   * then replaces the member.
   */
  wipe(victim: SimNode, forMs: number): void {
    if (!this.#mayLoseVoter(victim, 3 + this.#demoted.size)) return;
    if (this.#nodes.some(({ isWiped }) => isWiped)) return;
    // A member can recognize the new directory as wrong only if it has recorded the old one.
    const known = this.#nodes.every((node) => {
      const records = node.replica?.state.members() ?? [];
      return records.some(({ id, dataDirectory }) => id === victim.id && dataDirectory !== '');
    });
    if (!known) return;
    this.#leaves(victim);
    victim.wipe();
    this.#after(forMs / 4, () => victim.start());
    this.#after(forMs, () => this.#askRemoval(victim, 0));
    this.grow(forMs);
  }

  /** From now on, removed members are shut down at once. */
  settle(): void {
    this.#settling = true;
    this.#changed();
    for (const node of this.#nodes) if (node.isWiped) node.retire();
  }

  #mayLoseVoter(victim: SimNode, atLeast: number): boolean {
    const { voters } = this.#oracle.configurations.current;
    const leaving = this.#nodes.filter(({ mayLeave, retired }) => mayLeave && !retired);
    if (voters.length - leaving.length < atLeast || !voters.includes(victim.id)) return false;
    return !victim.mayLeave && !this.#nodes.some(({ damaged }) => damaged);
  }

  #remove(victim: SimNode, forMs: number): void {
    if (victim.mayLeave) return;
    this.#leaves(victim);
    this.#askRemoval(victim, forMs);
  }

  #leaves(victim: SimNode): void {
    this.hasShrunk = true;
    victim.mayLeave = true;
    this.#oracle.commands.removed.add(victim.id);
  }

  #askRemoval(victim: SimNode, forMs: number): void {
    this.#ask(victim, encodeRemoveMember(victim.id), () => {
      this.#world.trace(() => `n${victim.id} is removed`);
      this.#after(forMs, () => {
        if (!this.#oracle.configurations.has(victim.id)) victim.retire();
      });
    });
  }

  #setLearner(id: number, learner: boolean): void {
    const update = { member: id, learner, ...this.#serverLine(id) };
    this.#ask(undefined, encodeUpdateMember(update), () => {});
  }

  /** What `reconfig` stores with a change. */
  #serverLine(id: number): { zookeeperServer: string } | undefined {
    if (!this.#isEnsemble) return undefined;
    return { zookeeperServer: `server.${id}=n${id}:2380:2381` };
  }

  #hintAddresses(): void {
    for (const { id } of this.#nodes) {
      const node = this.#anyMember(undefined);
      const hint = encodePeerAddressHint(id, `n${id}:2380`);
      if (node?.replica !== undefined)
        this.#oracle.commands.submit(node, node.replica, hint, () => {});
    }
  }

  #anyMember(except: SimNode | undefined): SimNode | undefined {
    return this.#nodes.find((each) => {
      return each.isUp && each !== except && !each.mayLeave && !each.isWiped;
    });
  }

  #changed(): void {
    if (!this.#settling) return;
    for (const node of this.#nodes) {
      if (node.retired || !node.mayLeave || this.#oracle.configurations.has(node.id)) continue;
      // Deferred, because this node may be in the middle of applying the change.
      this.#world.after(1, undefined, 'operator', () => node.retire());
    }
  }

  #after(ms: number, run: () => void): void {
    this.#world.after(ms * 1000, undefined, 'operator', () => {
      if (!this.#settling) run();
    });
  }

  /** Submits through any running member that is not leaving. */
  #ask(except: SimNode | undefined, command: Uint8Array, done: (member: number) => void): void {
    const node = this.#anyMember(except);
    if (node?.replica === undefined) return;
    this.#open += 1;
    this.#oracle.commands.submit(node, node.replica, command, (outcome) => {
      if (outcome?.kind !== 'done') return;
      this.#open -= 1;
      const result = outcome.result as MembershipOutcome;
      if (result.kind === 'changed') done(result.member);
    });
  }
}
