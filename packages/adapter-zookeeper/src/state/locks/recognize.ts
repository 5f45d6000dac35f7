import type { ByteString } from '@lockstep/model';
import type { StateView } from '@lockstep/state-machine';
import { parentPath } from '../../wire/paths.ts';
import { findNode } from '../tree.ts';

/** What a recipe's node asks for. */
export interface Intent {
  /** The path of the lock as its users name it. */
  readonly lock: ByteString;
  /** The node's own name. */
  readonly node: ByteString;
  readonly wants: 'alone' | 'shared' | 'permit';
}

const SEQUENTIAL = /\d{10}$/;
/** The names of read-lock nodes in Curator, kazoo and ZooKeeper's documented recipe. */
const READER = /(__READ__|__rlock__|(^|-)read-)\d{10}$/;
const CURATOR_PERMIT = /lease-\d{10}$/;
const KAZOO_PERMIT_LENGTH = 32;
const HEX = /^[0-9a-f]+$/;
/** Suffixes that turn a semaphore's path into the path of the mutex that guards its permits. */
export const KAZOO_GATE = '-__lock__';
export const CURATOR_GATE = '/locks';

/** The semaphore that a mutex would guard, judged by its path alone. */
export function semaphoreBehind(lock: ByteString): ByteString | undefined {
  if (lock.endsWith(CURATOR_GATE)) return lock.slice(0, -CURATOR_GATE.length);
  return lock.endsWith(KAZOO_GATE) ? lock.slice(0, -KAZOO_GATE.length) : undefined;
}

export const isSequential = (path: ByteString): boolean => SEQUENTIAL.test(path);

export function claimOf(state: StateView, path: ByteString): Intent | undefined {
  const slash = path.lastIndexOf('/');
  const lock = path.slice(0, slash) || '/';
  const node = path.slice(slash + 1);
  if (lock.endsWith('/leases') && CURATOR_PERMIT.test(node))
    return { lock: parentPath(lock), node, wants: 'permit' };
  if (
    node.length === KAZOO_PERMIT_LENGTH &&
    HEX.test(node) &&
    findNode(state, lock + KAZOO_GATE) !== undefined
  ) {
    return { lock, node, wants: 'permit' };
  }
  if (!SEQUENTIAL.test(node)) return undefined;
  return { lock, node, wants: READER.test(node) ? 'shared' : 'alone' };
}
