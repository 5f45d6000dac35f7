import { CopyWatch } from '../invariants/older-copies.ts';
import type { Battlefield, Strike } from './nemesis.ts';

/** The longest time for which the copy runs. */
const COPY_RUNS_MS = 1200;

/**
 * The operator copies a member's directory, later starts the member on that copy, and then puts
 * the current directory back. Half of the time the member restarts in between, so that the copy
 * lacks an incarnation as well.
 */
export function olderCopy(field: Battlefield, { fault, node, stream }: Strike): void {
  const { world, wires, nodes } = field;
  if (!node.isUp || node.damaged || node.isWiped || nodes.length < 2) return;
  const watch = new CopyWatch(world, wires, nodes, node);
  const copy = node.copy(watch, { network: (network) => watch.mute(network) });
  if (stream.chance(0.5)) field.down(node, false, 5);
  field.later(fault.forMs, () => {
    if (!node.isUp || node.damaged || node.isWiped) return watch.close();
    world.trace(() => `n${node.id} is started on an older copy`);
    field.down(node, false, COPY_RUNS_MS);
    node.standIn = copy;
    copy.start();
    copy.mayStop = true;
  });
}
