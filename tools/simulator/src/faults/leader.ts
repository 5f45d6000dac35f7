import type { SimNode } from '../node.ts';

/** Of the members that believe they lead, the one with the highest term. */
export function leaderOf(nodes: readonly SimNode[]): SimNode | undefined {
  const leaders = nodes.filter((node) => node.isUp && node.replica?.raft.role === 'leader');
  return leaders.sort((a, b) => b.replica!.raft.term - a.replica!.raft.term)[0];
}
