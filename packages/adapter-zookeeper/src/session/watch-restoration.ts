import type { ByteString, Sliced } from '@lockstep/model';
import type { SetWatchesRequest } from '../requests/codec.ts';
import { OPEN_ACL } from '../state/acl.ts';
import { findNode } from '../state/tree.ts';
import { EventType } from '../wire/opcodes.ts';
import type { SessionContext } from './context.ts';

/** The zxid of events for changes that happened while the client was disconnected. */
const NO_ZXID = -1;
const PATHS_PER_STEP = 32;

/**
 * Handles setWatches after a reconnect. A watch fires at once if its node changed after `since`,
 * and is registered again otherwise. As in ZooKeeper, persistent watches get no missed events.
 * Each path is checked and registered in one step, so no change falls between the two.
 */
export function* catchUp(session: SessionContext, request: SetWatchesRequest): Sliced<void> {
  const { server } = session;
  const { watches } = server;
  const notify = (type: EventType, path: string, acl = OPEN_ACL) =>
    session.notify({ type, path, zxid: NO_ZXID, acl });
  yield* each(request.data, (path) => {
    const node = findNode(server.state, path);
    if (node === undefined) notify(EventType.Deleted, path);
    else if (node.mzxid > request.since) notify(EventType.DataChanged, path, node.acl);
    else watches.add('data', path, session);
  });
  yield* each(request.exist, (path) => {
    const node = findNode(server.state, path);
    if (node === undefined) watches.add('data', path, session);
    else notify(EventType.Created, path, node.acl);
  });
  yield* each(request.child, (path) => {
    const node = findNode(server.state, path);
    if (node === undefined) notify(EventType.Deleted, path);
    else if (node.pzxid > request.since) notify(EventType.ChildrenChanged, path, node.acl);
    else watches.add('child', path, session);
  });
  yield* each(request.persistent, (path) => watches.add('persistent', path, session));
  yield* each(request.recursive, (path) => watches.add('recursive', path, session));
}

function* each(paths: readonly ByteString[], restore: (path: ByteString) => void): Sliced<void> {
  for (const [at, path] of paths.entries()) {
    restore(path);
    if ((at + 1) % PATHS_PER_STEP === 0) yield;
  }
}
