// In Consul, each machine has an agent, with a node name and ids of its own. Here a client's
// address stands for its machine. See docs/decisions/0022-services-on-leases.md.
import type { ByteString } from '@lockstep/model';

/** Where a request came from. */
export interface Origin {
  readonly node: ByteString;
  /** The client's address. */
  readonly host: ByteString;
}

/** A client at this address runs on its member's machine. */
export const isLocal = (host: ByteString): boolean => ['127.0.0.1', '::1', ''].includes(host);

/**
 * The name includes the member, because two members can see different machines at one address, such
 * as that of a container bridge. Those machines must not find each other's sessions.
 */
export const nodeOf = (member: string, host: ByteString): ByteString =>
  isLocal(host) ? member : `${member}@${host}`;

export const memberOf = (node: ByteString): ByteString => node.replace(/@[\w.:%-]{1,64}$/, '');

/** It has no member, so that a service can report at any of them. */
export const machineOf = ({ node, host }: Origin): ByteString => (isLocal(host) ? node : host);

/** No UTF-8 text has this byte, and so no registered id. */
const MARK = '\xff';

/** The stored form of an id that several machines use. */
export const pinnedId = (id: ByteString, origin: Origin): ByteString =>
  id + MARK + machineOf(origin);

export const isPinned = (id: ByteString): boolean => id.includes(MARK);

/** The id as its client knows it. */
export const plainId = (id: ByteString): ByteString =>
  isPinned(id) ? id.slice(0, id.lastIndexOf(MARK)) : id;
