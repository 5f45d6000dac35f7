import type { SetWatchesRequest } from '../requests/codec.ts';
import { OPEN_ACL } from '../state/acl.ts';
import { findNode } from '../state/tree.ts';
import { EventType } from '../wire/opcodes.ts';
import type { Session } from './session.ts';

/** The zxid of events for changes that happened while the client was disconnected. */
const NO_ZXID = -1;

/**
 * Handles setWatches after a reconnect. A watch fires at once if its node changed after `since`,
 * and is registered again otherwise. As in ZooKeeper, persistent watches get no missed events.
 */
export function catchUp(session: Session, request: SetWatchesRequest): void {
  const { server } = session;
  const { state, watches } = server;
  const notify = (type: EventType, path: string, acl = OPEN_ACL) =>
    session.notify(type, path, NO_ZXID, acl);
  for (const path of request.data) {
    const node = findNode(state, path);
    if (node === undefined) notify(EventType.Deleted, path);
    else if (node.mzxid > request.since) notify(EventType.DataChanged, path, node.acl);
    else watches.add('data', path, session);
  }
  for (const path of request.exist) {
    const node = findNode(state, path);
    if (node === undefined) watches.add('data', path, session);
    else notify(EventType.Created, path, node.acl);
  }
  for (const path of request.child) {
    const node = findNode(state, path);
    if (node === undefined) notify(EventType.Deleted, path);
    else if (node.pzxid > request.since) notify(EventType.ChildrenChanged, path, node.acl);
    else watches.add('child', path, session);
  }
  for (const path of request.persistent) watches.add('persistent', path, session);
  for (const path of request.recursive) watches.add('recursive', path, session);
}
