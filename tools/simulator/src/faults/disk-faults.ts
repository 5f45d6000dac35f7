import type { Medium } from './atlas.ts';
import { leaderOf } from './leader.ts';
import { lostFiles, lostTerm, lostTruncation } from './lost-term.ts';
import type { Battlefield, Strike } from './nemesis.ts';
import { isolate } from './network-faults.ts';
import { olderCopy } from './older-copy.ts';

/** Slow, full, failing or corrupt disks. Returns false for other kinds of fault. */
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
    case 'lost term':
      lostTerm(field, strike);
      return true;
    case 'lost truncation':
      lostTruncation(field, strike);
      return true;
    case 'lost files':
      lostFiles(field, strike);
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

/** Fails the next disk call of that kind, which makes the member stop itself. */
function failing(field: Battlefield, { fault, node }: Strike): void {
  const { kind, forMs, amount } = fault;
  if (!node.life.alive) return;
  node.mayStop = true;
  node.disk.failNext(kind === 'sync error' ? 'sync' : kind === 'read error' ? 'read' : 'write');
  field.later(forMs + 500, () => field.down(node, amount < 0.5, forMs));
}

/** Flips a bit, but only on a member that the atlas allows to be damaged. */
function rot(field: Battlefield, { fault, node, stream }: Strike, atRest: boolean): void {
  const medium: Medium = stream.chance(0.5) ? 'log' : 'checkpoint';
  const victim = field.atlas.mayDamage(node, medium)
    ? node
    : field.nodes.find((each) => field.atlas.mayDamage(each, medium));
  if (victim === undefined || !field.membership.survivesDamage(victim)) return;
  if (atRest) victim.crash(true);
  if (victim.disk.rot(medium, () => field.atlas.admitLostEnd(victim))) {
    field.world.trace(() => `n${victim.id}: its ${medium} rots`);
    victim.damaged = true;
    // A running member stops when it finds damage. A starting member must repair it.
    if (victim.life.alive) victim.mayStop = true;
  }
  if (atRest) {
    field.later(fault.forMs, () => {
      field.revive(victim);
      // Force an election now: a member with a damaged log must not help to win it.
      const leader = fault.amount < 0.5 ? leaderOf(field.nodes) : undefined;
      if (leader !== undefined) isolate(field, leader, 10_000 * fault.amount);
    });
  } else field.later(fault.forMs + 1000, () => field.down(victim, true, fault.forMs));
}

/**
 * Commits the newest entries on a bare majority, then corrupts one copy and isolates the leader.
 * The members that never had those entries reconnect, and must not elect one of themselves.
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
    // Drop the frames in flight to the lagging members.
    for (const each of late) wires.reset(leader.id, each.id);
  });
  field.later(lateMs + 10, () => {
    // Another member may have lost its disk meanwhile. Both faults together could lose data.
    if (membership.hasShrunk) return;
    victim.crash(true);
    victim.damaged ||= victim.disk.rotEnd(() => atlas.admitLostEnd(victim));
    field.later(10, () => field.revive(victim));
  });
}

/** Makes a running member's log reads return stale bytes, or bytes from another offset. */
function misread(field: Battlefield, { fault, node }: Strike, isStale: boolean): void {
  // Skip a member that is still opening: it could lose its log, which bit rot already tests.
  if (node.replica === undefined || field.nodes.length < 3) return;
  node.mayStop = true;
  node.disk.misread(isStale, field.world.nowUs + fault.forMs * 1000);
  field.later(fault.forMs + 500, () => {
    if (node.stopped !== undefined) field.revive(node);
  });
}
