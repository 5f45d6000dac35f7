import { LONG_QUEUE_CONTENDERS } from '@lockstep/replica';
import type { StateReader } from '@lockstep/state-machine';
import { findNode, NodeMode } from '../state/tree.ts';
import { parentPath } from '../wire/paths.ts';
import type { Request } from './codec.ts';

/** How the exclusive locks of Curator, go-zookeeper and kazoo end a name, before its number. */
const CONTENDER = /(lock-|__lock__)$/;

/** Whether this is how a lock recipe joins a lock, and many contenders are ahead of it. */
export function joinsLongQueue(state: StateReader, request: Request): boolean {
  if (request.kind !== 'change' || request.operation.kind !== 'create') return false;
  const { mode, sequential, nameable, path } = request.operation;
  if (mode !== NodeMode.Ephemeral || !sequential || !nameable) return false;
  if (!CONTENDER.test(path)) return false;
  return (findNode(state, parentPath(path))?.children ?? 0) >= LONG_QUEUE_CONTENDERS;
}
