import { type Incarnation, LeaseKind, type MemberId } from '@lockstep/model';
import type { MemberReplica } from '@lockstep/replica';
import type { AppliedTransaction, CommandOutcome } from '@lockstep/state-machine';
import type { World } from '../world.ts';
import type { History } from './history.ts';

/**
 * IncarnationAlive: an incarnation ends when its member sends a new hello or loses its lease. After
 * that, none of its commands applies and none of its waiters is served.
 *
 * ExpiryNoticed: a member knows of that end also if a snapshot has hidden it. Otherwise it would
 * keep the connections whose locks are gone.
 */
export class Incarnations {
  readonly #world: World;
  /** Lowest incarnation of each member that may be alive. */
  readonly #alive = new Map<MemberId, Incarnation>();
  /** The last incarnation whose end each member has noticed. */
  readonly #noticed = new Map<MemberId, Incarnation>();

  constructor(world: World, history: History) {
    this.#world = world;
    history.listeners.push({
      transaction: (transaction) => this.#transaction(transaction),
      result: (key, outcome) => this.#result(key, outcome),
    });
  }

  noticed({ member, incarnation }: MemberReplica): void {
    this.#noticed.set(member, incarnation);
  }

  opened(replica: MemberReplica): void {
    const skipped = (): void => {
      const { member, incarnation, state } = replica;
      const hasBegun = state.members().find(({ id }) => id === member)?.incarnation === incarnation;
      const isAlive = [...state.leases(LeaseKind.Member)].some(({ id }) => Number(id) === member);
      if (!hasBegun || isAlive || this.#noticed.get(member) === incarnation) return;
      this.#world.fail('ExpiryNoticed', `member ${member} goes on in incarnation ${incarnation}`);
    };
    replica.subscribe({ transaction: () => {}, skipped, idle: true });
  }

  #transaction({ events }: AppliedTransaction): void {
    for (const event of events) {
      if (event.kind === 'lease-ended' && event.lease.kind === LeaseKind.Member) {
        const { id, incarnation } = event.lease;
        this.#alive.set(Number(id), incarnation + 1);
      }
      if (event.kind !== 'waiter' || event.outcome !== 'served') continue;
      const { id, origin, incarnation } = event.waiter;
      this.#check(origin, incarnation, `waiter ${id} is served`);
    }
  }

  #result(key: string, outcome: CommandOutcome): void {
    if (outcome.kind !== 'done') return;
    const [member, incarnation, sequence] = key.split('/').map(Number) as [number, number, number];
    // Skip the hello: that of a removed member can be answered repeatedly.
    if (sequence > 1) this.#check(member, incarnation, `command ${key} applies`);
  }

  #check(member: MemberId, incarnation: Incarnation, what: string): void {
    if (incarnation >= (this.#alive.get(member) ?? 0)) return;
    const whose = `incarnation ${incarnation} of member ${member} is gone`;
    this.#world.fail('IncarnationAlive', `${what}, but ${whose}`);
  }
}
