import type { LinkInfo, MemberId } from '@lockstep/model';
import type { Connection } from './connection.ts';
import type { Dialler } from './dialler.ts';

export type Channel = 'control' | 'bulk';

/** Another member as the mesh sees it. */
export interface Peer {
  readonly id: MemberId;
  /** Undefined: a guest, which `setPeers` does not name; it is here as long as it is linked. */
  readonly address: string | undefined;
  readonly diallers: Partial<Record<Channel, Dialler>>;
  readonly connections: Partial<Record<Channel, Connection>>;
  /** Present while the control link is up. */
  info: LinkInfo | undefined;
}

/** What links a guest already links the peer that it becomes. */
export function newPeer(id: MemberId, address?: string, guest?: Peer): Peer {
  const { connections, info } = guest ?? { connections: {}, info: undefined };
  return { id, address, diallers: {}, connections, info };
}

/** Told what goes to and comes from the other members, for metrics. */
export interface PeerTraffic {
  /** An attempt to connect failed before the handshake, for example on a certificate. */
  connectionFailed?(peer: MemberId, address: string, reason: string): void;
  /** An incoming connection had a trusted certificate that is not a member's. */
  certificateRefused?(cause: string, remedy: string): void;
  connected?(peer: MemberId): void;
  /** `taken`: false when there was no link, or too much waits on it. */
  sent(member: MemberId, bytes: number, taken: boolean): void;
  received(member: MemberId, bytes: number): void;
  roundTrip(member: MemberId, seconds: number): void;
}

export function guestsAmong(peers: Iterable<Peer>): number {
  let guests = 0;
  for (const { address } of peers) if (address === undefined) guests++;
  return guests;
}
