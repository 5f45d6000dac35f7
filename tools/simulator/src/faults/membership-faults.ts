import type { SimNode } from '../node.ts';
import { leaderOf } from './leader.ts';
import type { Battlefield, Strike } from './nemesis.ts';
import { deafen, isolate, silence } from './network-faults.ts';

/** Time for an election or two. */
const AWAY_MS = 3000;

/** Changes of membership and leadership. Returns false for other kinds of fault. */
export function strikeMembership(field: Battlefield, { fault, node, stream }: Strike): boolean {
  const { kind, forMs, other } = fault;
  const { membership } = field;
  const handOver = (target: number | undefined): void => {
    if (node.isUp) node.replica?.transferLeadership(target, () => {});
  };
  switch (kind) {
    case 'transfer':
      handOver(fault.amount < 0.3 || stream.chance(0.5) ? other : undefined);
      // Mute the transfer's target, so that it ends up in a later term than the leader.
      if (fault.amount < 0.3) {
        field.later(stream.exponential(1), () => silence(field, other, forMs));
      }
      return true;
    case 'unheard candidate':
      // The target enters a later term than the leader's, and no other member hears of it.
      field.atProbe('election at the wish of the leader', ({ id }) => silence(field, id, forMs));
      leaderOf(field.nodes)?.replica?.transferLeadership(undefined, () => {});
      return true;
    case 'transfers in a row':
      for (let i = 0; i < 5; i++) field.later((forMs * i) / 5, () => handOver(undefined));
      return true;
    case 'grow':
      membership.grow(forMs);
      return true;
    case 'shrink':
      membership.shrink(node, forMs);
      return true;
    case 'replace':
      replace(field, node, forMs, fault.amount < 0.5);
      return true;
    case 'exchange':
      exchange(field, node, forMs);
      return true;
    case 'demote':
      membership.demote(node, forMs);
      return true;
    case 'churn':
      // Several concurrent requests, which the leader has to serialize.
      membership.grow(forMs / 2);
      membership.shrink(node, forMs);
      membership.grow(forMs);
      return true;
    default:
      return false;
  }
}

/** Replaces an unreachable member in one step, so that the other voters must form the quorum. */
function replace(field: Battlefield, node: SimNode, forMs: number, isGone: boolean): void {
  if (isGone) isolate(field, node, 2 * forMs);
  field.membership.replace(node, forMs, isGone);
}

/**
 * Replaces a member in one step. When the joint configuration takes effect, the leaving member is
 * isolated and the leader stops receiving. The leader crashes once the others know the
 * configuration. They must not elect a leader with a majority of only one half.
 */
function exchange(field: Battlefield, node: SimNode, forMs: number): void {
  field.atProbe('joint configuration in force', (first) => {
    const leader = leaderOf(field.nodes) ?? first;
    isolate(field, node, AWAY_MS);
    deafen(field, leader, AWAY_MS);
    field.later(30, () => field.down(leader, true, AWAY_MS));
  });
  field.membership.replace(node, forMs, true);
}
