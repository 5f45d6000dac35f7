import type { Door } from '../session/door.ts';

/** What a tool for ZooKeeper calls the member's role. */
export type ServerMode = 'standalone' | 'leader' | 'follower' | 'observer' | 'read-only';

/** The same in the words of `mntr`; undefined where ZooKeeper has none. */
export function peerState(mode: ServerMode): string | undefined {
  if (mode === 'leader') return 'leading - broadcast';
  if (mode === 'follower') return 'following - broadcast';
  return mode === 'observer' ? 'observing - broadcast' : undefined;
}

export function serverMode(door: Door): ServerMode {
  const { replica } = door.settings;
  const { role, peers, configuration } = replica.status();
  if (door.isReadOnly) return 'read-only';
  if (peers.length === 0) return 'standalone';
  if (role === 'leader') return 'leader';
  return configuration.voters.includes(replica.member) ? 'follower' : 'observer';
}
