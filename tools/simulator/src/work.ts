import { countWork, WORK } from '@lockstep/model';
import type { ApplySink, StateMachine } from '@lockstep/state-machine';
import type { World } from './world.ts';

/**
 * Reading or changing a key with this word in its name takes long. One such request stands for a
 * large listing or a long script, at a fraction of the real processor time.
 */
export const COSTLY = 'costly';
/**
 * Only changing such a key takes long. The scheduler looks at a write's key, which must not count
 * as a large listing in a run without faults: a pipeline's looks would add up to a freeze.
 */
export const HEAVY = 'heavy';

const TRANSACTION_US = 20;
const CHANGE_US = 10;
const READ_US = 5;
export const COSTLY_CHANGE_US = 5000;
const COSTLY_READ_US = 10_000;

/** Makes a member's apply, and the reads of its requests, take virtual time. */
export function chargeWork(world: World, machine: StateMachine): void {
  const spend = (us: number): void => {
    world.spend(us);
    countWork((us * WORK.ms) / 1000);
  };
  const begin = machine.begin.bind(machine);
  const get = machine.get.bind(machine);
  const charging = (sink: ApplySink): ApplySink => ({
    wanted: (...command) => sink.wanted(...command),
    result: (...result) => sink.result(...result),
    renewed: (group, alive) => sink.renewed(group, alive),
    transaction(transaction) {
      spend(TRANSACTION_US);
      for (const event of transaction.events) {
        if (event.kind !== 'change') continue;
        const isCostly = event.key.includes(COSTLY) || event.key.includes(HEAVY);
        spend(isCostly ? COSTLY_CHANGE_US : CHANGE_US);
      }
      sink.transaction(transaction);
    },
  });
  let isApplying = false;
  const next = machine.next.bind(machine);
  machine.begin = (index, term, entry, sink) => begin(index, term, entry, charging(sink));
  machine.next = () => {
    isApplying = true;
    const hasMore = next();
    isApplying = false;
    return hasMore;
  };
  machine.get = (keyspace, key) => {
    // Invariants read too, from the clients' events, and must take no time.
    if (world.running !== undefined) {
      spend(!isApplying && key.includes(COSTLY) ? COSTLY_READ_US : READ_US);
    }
    return get(keyspace, key);
  };
}
