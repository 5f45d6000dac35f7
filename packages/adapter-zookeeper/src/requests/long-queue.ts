import { LONG_QUEUE_CONTENDERS } from '@lockstep/replica';
import type { StateReader } from '@lockstep/state-machine';
import { findNode, NodeMode } from '../state/tree.ts';
import { parentPath } from '../wire/paths.ts';
import type { Request } from './codec.ts';

/** The node names of Curator's, go-zookeeper's and kazoo's exclusive locks, without the number. */
const isContender = (path: string): boolean => path.endsWith('lock-') || path.endsWith('__lock__');

/**
 * Whether the request creates a lock recipe's node in a queue that is already long. Each of the
 * session's `watches` may be another thread in that queue, whose reads wait behind this write when
 * its turn comes. So the queue must be long for each of them too: 16 contenders with one watch.
 */
export function joinsLongQueue(state: StateReader, request: Request, watches: number): boolean {
  if (request.kind !== 'change' || request.operation.kind !== 'create') return false;
  const { mode, sequential, nameable, path } = request.operation;
  if (mode !== NodeMode.Ephemeral || !sequential || !nameable) return false;
  if (!isContender(path)) return false;
  const ahead = findNode(state, parentPath(path))?.children ?? 0;
  return ahead >= LONG_QUEUE_CONTENDERS * (1 + watches);
}
