import type { Incarnation, Sequence } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import { encodeReleaseWaiter, type WaiterEvent } from '@lockstep/state-machine';
import { resolveCommand } from '../commands/command-table.ts';
import type { CommandSpec } from '../state/command.ts';
import { keysOf } from '../state/command-keys.ts';
import { keyspaceOf } from '../state/keyspaces.ts';
import type { Wait } from './wait.ts';

/** This member's queued waits by sequence number, to route waiter events to them. */
export class WaitTable {
  /** A client of this member has waited for a job. */
  hasWorkers = false;
  #isStopping = false;
  readonly #waits = new Map<Sequence, { wait: Wait; incarnation: Incarnation }>();
  readonly #replica: Replica;

  constructor(replica: Replica) {
    this.#replica = replica;
  }

  get size(): number {
    return this.#waits.size;
  }

  add(wait: Wait): void {
    wait.state = 'queued';
    this.#waits.set(wait.call!.sequence, { wait, incarnation: this.#replica.incarnation });
    if (wait.call!.isGone || this.withholds(wait.spec)) wait.end('abandoned');
  }

  /**
   * Leaves new jobs to the workers of other members. The waits end with their connections.
   * Until `done` is called, the log can still serve them.
   */
  stopTakingJobs(done: () => void): void {
    this.#isStopping = true;
    for (const { wait } of this.#waits.values())
      if (this.withholds(wait.spec)) wait.end('abandoned');
    // This changes nothing, and is applied after all earlier commands of this member.
    if (this.hasWorkers)
      this.#replica.submit(encodeReleaseWaiter(0), { applied: done, failed: done });
    else done();
  }

  withholds(spec: CommandSpec): boolean {
    return this.#isStopping && spec.waitsForJobs === true;
  }

  /**
   * After a snapshot install, forgets waiters that left their queue, as their events were skipped.
   * A lock that one of them got ends with its expiry or its connection.
   */
  skipped(): void {
    const { member, state } = this.#replica;
    const resolve = (argv: readonly string[]) => resolveCommand(argv, state.featureLevel);
    for (const [request, { wait, incarnation }] of this.#waits) {
      const [key = ''] = keysOf(wait.spec, wait.argv, resolve) ?? [];
      const isQueued = state
        .waiters(keyspaceOf(wait.call!.db), key)
        .some(
          (one) =>
            one.request === request && one.origin === member && one.incarnation === incarnation,
        );
      if (isQueued) continue;
      this.#waits.delete(request);
      wait.end('unanswered');
    }
  }

  ended({ waiter, outcome, result, isPassedOver }: WaiterEvent): void {
    const found = this.#waits.get(waiter.request);
    if (waiter.origin !== this.#replica.member || found?.incarnation !== waiter.incarnation) return;
    this.#waits.delete(waiter.request);
    const { wait } = found;
    if (outcome !== 'served' && this.withholds(wait.spec)) wait.end('unanswered');
    else wait.end(isPassedOver ? 'passed over' : outcome, result);
  }
}
