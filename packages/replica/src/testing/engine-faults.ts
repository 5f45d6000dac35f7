// Runs a cluster through seeded random faults. `EngineCluster` checks each step.
import { utf8Bytes } from '@lockstep/model';
import type { Message } from '@lockstep/raft';
import type { EngineCluster, EngineMember } from './engine-cluster.ts';

const PHASES = 60;
const PHASE_ROUNDS_MAX = 40;

export class EngineFaults {
  readonly #cluster: EngineCluster;
  #state: number;
  /** Messages pass only between members on the same side. */
  readonly #sides = new Map<number, number>();
  /** The clocks of these members stand still, so a leader among them does not step down. */
  readonly #frozen = new Set<EngineMember>();
  /** These messages arrive in a later phase. */
  readonly #late: Message[] = [];
  #proposals = 0;

  constructor(cluster: EngineCluster, seed: number) {
    this.#cluster = cluster;
    this.#state = Math.imul(seed, 0x9e3779b1) | 1;
  }

  /** Ends with all faults healed. */
  run(): void {
    for (let phase = 0; phase < PHASES; phase++) {
      this.#changeFaults();
      for (let rounds = this.#below(PHASE_ROUNDS_MAX); rounds >= 0; rounds--) this.#round();
    }
    for (const member of this.#cluster.members) member.isDiskStalled = false;
  }

  /** Xorshift, so that a failure repeats. */
  #below(limit: number): number {
    this.#state ^= this.#state << 13;
    this.#state ^= this.#state >>> 17;
    this.#state ^= this.#state << 5;
    return (this.#state >>> 4) % limit;
  }

  #oneIn(count: number): boolean {
    return this.#below(count) === 0;
  }

  #changeFaults(): void {
    const { members, network } = this.#cluster;
    this.#frozen.clear();
    for (const member of members) {
      const leads = member.engine.role === 'leader';
      this.#sides.set(member.id, this.#oneIn(leads ? 2 : 4) ? 1 : 0);
      member.isDiskStalled = this.#oneIn(8);
      if (this.#oneIn(leads ? 2 : 8)) this.#frozen.add(member);
    }
    if (this.#oneIn(2)) network.push(...this.#late.splice(0));
  }

  #round(): void {
    const cluster = this.#cluster;
    for (const message of cluster.network.splice(0)) this.#deliver(message);
    for (const member of cluster.members) {
      if (this.#oneIn(150)) cluster.restart(member);
      const { engine } = member;
      if (!this.#frozen.has(member) && !this.#oneIn(3)) engine.tick();
      if (this.#oneIn(6)) engine.propose([utf8Bytes(`${++this.#proposals}`)]);
      if (this.#oneIn(4)) engine.sendDeferred?.();
      if (this.#oneIn(4)) cluster.read(member);
      cluster.iterate(member, this.#below(4));
      // A leader that is cut off early leaves entries on a minority, as in figure 8 of the paper.
      if (engine.role === 'leader' && this.#oneIn(25)) this.#sides.set(member.id, 2);
    }
  }

  #deliver(message: Message): void {
    const { members, network } = this.#cluster;
    const { from, to } = message;
    if (from !== to) {
      if (this.#oneIn(20)) this.#late.push(message);
      if (this.#sides.get(from) !== this.#sides.get(to) || this.#oneIn(20)) return;
      if (this.#oneIn(5)) {
        network.push(message);
        return;
      }
    }
    members[to - 1]!.engine.step(message);
  }
}
