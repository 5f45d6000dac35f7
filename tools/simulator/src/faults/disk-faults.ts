import type { Medium } from './atlas.ts';
import { leaderOf } from './leader.ts';
import type { Battlefield, Strike } from './nemesis.ts';
import { isolate } from './network-faults.ts';
import { olderCopy } from './older-copy.ts';

/** Disks that are slow, full, lying or rotten. False: the fault is of another kind. */
export function strikeDisk(field: Battlefield, strike: Strike): boolean {
  const { fault, node } = strike;
  const { kind, forMs, amount } = fault;
  const untilUs = field.world.nowUs + forMs * 1000;
  switch (kind) {
    case 'slow disk':
      node.disk.speed.slowUntilUs = untilUs;
      return true;
    case 'stuck disk':
      node.disk.speed.stuckUntilUs = untilUs;
      return true;
    case 'sync error':
    case 'write error':
    case 'read error':
      failing(field, strike);
      return true;
    case 'no space':
      node.mayStop = true;
      node.disk.limit(amount * 20_000);
      field.later(forMs, () => node.disk.limit(Number.POSITIVE_INFINITY));
      field.later(forMs + 2000, () => {
        if (node.stopped !== undefined) field.revive(node);
      });
      return true;
    case 'bit rot':
    case 'bit rot while running':
      rot(field, strike, kind === 'bit rot');
      return true;
    case 'older copy':
      olderCopy(field, strike);
      return true;
    case 'last copies':
      lastCopies(field, strike);
      return true;
    case 'misdirected reads':
    case 'stale reads':
      misread(field, strike, kind === 'stale reads');
      return true;
    default:
      return false;
  }
}

/** The next call of that kind fails: a member answers by stopping itself. */
function failing(field: Battlefield, { fault, node }: Strike): void {
  const { kind, forMs, amount } = fault;
  if (!node.life.alive) return;
  node.mayStop = true;
  node.disk.failNext(kind === 'sync error' ? 'sync' : kind === 'read error' ? 'read' : 'write');
  field.later(forMs + 500, () => field.down(node, amount < 0.5, forMs));
}

/** Damage that would take the last good copy of something is not done. */
function rot(field: Battlefield, { fault, node, stream }: Strike, atRest: boolean): void {
  const medium: Medium = stream.chance(0.5) ? 'log' : 'image';
  const victim = field.atlas.mayDamage(node, medium)
    ? node
    : field.nodes.find((each) => field.atlas.mayDamage(each, medium));
  if (victim === undefined || field.membership.hasShrunk || victim.retired) return;
  if (atRest) victim.crash(true);
  if (victim.disk.rot(medium)) {
    field.world.trace(() => `n${victim.id}: its ${medium} rots`);
    victim.damaged = true;
    // Found while it runs, it stops the member; found at a start, it must be repaired.
    if (victim.life.alive) victim.mayStop = true;
  }
  if (atRest) {
    field.later(fault.forMs, () => {
      field.revive(victim);
      // Who has damage behind it must not help to elect another leader just then.
      const leader = fault.amount < 0.5 ? leaderOf(field.nodes) : undefined;
      if (leader !== undefined) isolate(field, leader, 10_000 * fault.amount);
    });
  } else field.later(fault.forMs + 1000, () => field.down(victim, true, fault.forMs));
}

/**
 * What is committed last stands on a bare majority. One of these loses it to damage as the leader
 * is cut off, and those come back that never had it: they must not elect one of themselves.
 */
function lastCopies(field: Battlefield, { fault }: Strike): void {
  const { nodes, atlas, membership, wires } = field;
  const leader = leaderOf(nodes);
  const victim = nodes.find((each) => each !== leader && each.isUp && atlas.mayDamage(each, 'log'));
  if (leader === undefined || victim === undefined || membership.hasShrunk) return;
  const others = nodes.filter((each) => each !== leader && each !== victim);
  const late = others.slice(0, Math.floor((nodes.length - 1) / 2));
  const lateMs = 200 + 800 * fault.amount;
  for (const each of late) isolate(field, each, lateMs + 20);
  field.later(lateMs, () => {
    isolate(field, leader, 5000);
    // What was on its way to them is lost.
    for (const each of late) wires.reset(leader.id, each.id);
  });
  field.later(lateMs + 10, () => {
    // Another may have lost its disk meanwhile: both would be too much.
    if (membership.hasShrunk) return;
    victim.crash(true);
    victim.damaged ||= victim.disk.rotEnd();
    field.later(10, () => field.revive(victim));
  });
}

/** Reads of the running member's log give bytes of another place, or of another time. */
function misread(field: Battlefield, { fault, node }: Strike, isStale: boolean): void {
  // One that is still opening may find its log gone by it: that is bit rot's subject.
  if (node.replica === undefined || field.nodes.length < 3) return;
  node.mayStop = true;
  node.disk.misread(isStale, field.world.nowUs + fault.forMs * 1000);
  field.later(fault.forMs + 500, () => {
    if (node.stopped !== undefined) field.revive(node);
  });
}
