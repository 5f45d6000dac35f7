import type { ByteString, LeaseHandle, Revision } from '@lockstep/model';
import type { EventType } from '../wire/opcodes.ts';
import type { Acl } from './acl.ts';

/** The name under which procedures emit events to this adapter on every member. */
export const ZOOKEEPER_PROTOCOL = 'zookeeper';

/** A node was created, deleted or given data. */
export interface NodeChanged {
  readonly kind: 'node';
  readonly type: Exclude<EventType, 4>;
  readonly path: ByteString;
  readonly zxid: Revision;
  /** A watcher needs READ in `acl`, or in `parentAcl` for the parent's children event. */
  readonly acl: Acl;
  readonly parentAcl: Acl;
}

/** A session was attached to a new connection. Every member closes its older connections. */
export interface SessionAttached {
  readonly kind: 'attached';
  readonly lease: LeaseHandle;
  readonly epoch: number;
}

export type ZookeeperEvent = NodeChanged | SessionAttached;
