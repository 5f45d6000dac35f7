import type { MemberId } from '@lockstep/model';
import type { Server } from '../session/server.ts';
import { type EnsembleServer, serversOf } from '../state/cluster-config.ts';

/** The member's role in ZooKeeper's terms. */
export type ServerMode = 'standalone' | 'leader' | 'follower' | 'observer' | 'read-only';

/** `peer_state` of `mntr`; undefined for modes in which ZooKeeper reports none. */
export function peerState(mode: ServerMode): string | undefined {
  if (mode === 'leader') return 'leading - broadcast';
  if (mode === 'follower') return 'following - broadcast';
  return mode === 'observer' ? 'observing - broadcast' : undefined;
}

export function serverMode(server: Server): ServerMode {
  const { replica, ensemble } = server.settings;
  const { role, peers, configuration } = replica.status();
  if (server.isReadOnly) return 'read-only';
  if (peers.length === 0 && ensemble?.standaloneEnabled !== false) return 'standalone';
  if (role === 'leader') return 'leader';
  return configuration.voters.includes(replica.member) ? 'follower' : 'observer';
}

/** A member as a ZooKeeper server; this member by default. */
export function serverOf(
  server: Server,
  id: MemberId = server.settings.replica.member,
): EnsembleServer | undefined {
  return serversOf(server.state, server.settings.ensemble).find(({ member }) => member.id === id);
}
