import type { SimNode } from '../node.ts';
import {
  countOlderStart,
  damageCopy,
  damageLogFiles,
  endOfLog,
  garbleLog,
  TERM_COPIES,
} from './file-damage.ts';
import { leaderOf } from './leader.ts';
import type { Battlefield, Strike } from './nemesis.ts';

/** The longest time for which the deposed leader is cut off. */
const CUT_MS = 4000;
/** Enough for a member to start and connect. */
const START_MS = 400;

/** These faults destroy committed entries, so a majority must keep its logs. */
function mayLoseLog({ atlas, membership }: Battlefield, node: SimNode): boolean {
  // The term can be learned only from all members, including any that was removed meanwhile.
  return node.isUp && !atlas.beyond && atlas.mayDamage(node, 'log') && !membership.hasShrunk;
}

/** Cuts the power, damages the log and up to two copies of the term, and starts the member. */
function wreck(field: Battlefield, { stream }: Strike, node: SimNode, damage: () => void): void {
  field.down(node, true, 10);
  node.damaged = true;
  damage();
  const copies = node.keepsTermCopies ? stream.shuffled(TERM_COPIES).slice(stream.below(3)) : [];
  for (const path of copies) damageCopy(node.disk, path, stream);
  field.world.trace(() => `n${node.id}: damage to ${['its log', ...copies].join(', ')}`);
  if (!node.keepsTermCopies) countOlderStart(node.disk);
  node.keepsTermCopies = true;
}

export function lostFiles(field: Battlefield, strike: Strike): void {
  const victim = field.nodes.find((node) => mayLoseLog(field, node));
  if (victim === undefined) return;
  wreck(field, strike, victim, () => damageLogFiles(victim.disk, strike.stream));
}

/**
 * The leader is paused and cut off. A bare majority elects another, and loses power. One of them
 * loses every record of the new term, and then meets only the old leader's side. Sometimes that
 * member runs a release without copies of the term until the damage, so that they are stale.
 */
export function lostTerm(field: Battlefield, strike: Strike): void {
  const victim = field.nodes.find((node) => mayLoseLog(field, node));
  if (victim === undefined) return;
  // A release without the copies cannot be given a log that is damaged already.
  const isRolledBack = strike.stream.chance(0.3) && !victim.damaged;
  if (isRolledBack) victim.keepsTermCopies = false;
  if (isRolledBack || victim === leaderOf(field.nodes)) field.down(victim, false, 5);
  field.later(2 * START_MS, () => depose(field, strike, victim));
}

function depose(field: Battlefield, strike: Strike, victim: SimNode): void {
  const { nodes, wires, world } = field;
  const leader = leaderOf(nodes);
  const end = endOfLog(victim.disk);
  if (leader === undefined || leader === victim || end === undefined) return;
  const others = nodes.filter((node) => node !== leader && node !== victim);
  const minority = [leader, ...others.splice(0, Math.floor((nodes.length - 3) / 2))];
  const cut = ({ id }: SimNode): (() => void) => {
    const peers = minority.map((node) => node.id);
    for (const peer of peers) {
      wires.clog(id, peer);
      wires.reset(id, peer);
    }
    const heal = (): void => {
      for (const peer of peers.splice(0)) wires.unclog(id, peer);
    };
    field.later(CUT_MS, heal);
    return heal;
  };
  for (const node of minority) node.pause(CUT_MS * 1000);
  for (const node of others) cut(node);
  const reconnectVictim = cut(victim);
  const losePower = (): void => {
    if (!mayLoseLog(field, victim)) return;
    for (const node of others) field.down(node, true, strike.fault.forMs);
    wreck(field, strike, victim, () => garbleLog(victim.disk, end));
    reconnectVictim();
    field.later(START_MS, () => {
      for (const { life, clock } of minority) if (!clock.isAsleep) world.resume(life);
    });
  };
  // Mostly before the checkpoint has the new term.
  field.atProbe('became leader', () => field.later(5 + 300 * strike.fault.amount ** 3, losePower));
}

/**
 * A leader is cut off with uncommitted entries, which the next leader then replaces. The member
 * loses the record of that truncation, so it restarts with the replaced entries.
 */
export function lostTruncation(field: Battlefield, strike: Strike): void {
  const { nodes, wires } = field;
  const victim = nodes.find((node) => mayLoseLog(field, node));
  if (victim === undefined) return;
  leaderOf(nodes)?.replica?.transferLeadership(victim.id, () => {});
  field.later(START_MS, () => {
    if (leaderOf(nodes) !== victim) return;
    const peers = nodes.filter((node) => node !== victim);
    for (const { id } of peers) {
      wires.clog(victim.id, id);
      wires.reset(victim.id, id);
    }
    const heal = (): void => {
      for (const { id } of peers.splice(0)) wires.unclog(victim.id, id);
    };
    field.later(CUT_MS, heal);
    field.atProbe('became leader', () => {
      // Before the new leader compacts its log: a snapshot would replace the truncation.
      field.later(1, heal);
      field.atProbe('log overwritten', (node) => {
        const end = endOfLog(victim.disk);
        if (node !== victim || end === undefined) return;
        // Mostly after the acknowledgement, and before the checkpoint has the new entries.
        field.later(3 + 60 * strike.fault.amount ** 2, () => {
          if (!mayLoseLog(field, victim)) return;
          wreck(field, strike, victim, () => garbleLog(victim.disk, end));
        });
      });
    });
  });
}
