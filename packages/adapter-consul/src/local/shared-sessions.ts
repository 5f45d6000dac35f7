// Some election libraries list the sessions, and reuse one. If such a library ignores the node, or
// has a member's name as its node, a second machine adopts the leader's session and leads too.
// Its requests are valid, so the member can only notice the pattern: two hosts list the sessions,
// one acquires a key, and the other acquires it with the same session, or reads it without having
// created a session of its own.
// A monitor also lists and reads, so a reader counts only if it has asked for its node name.
import type { ByteString } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import type { StateReader } from '@lockstep/state-machine';
import { ENTRIES } from '../state/keyspaces.ts';

/** Bounds the hosts and the keys. The oldest are forgotten. */
const REMEMBERED_MAX = 1000;

type Act = 'lists' | 'creates' | 'asksNodeName';

interface Hold {
  readonly key: ByteString;
  readonly session: ByteString;
  readonly host: string;
  /** Another host that seems to use the session. */
  other?: string;
}

function remember<V>(map: Map<string, V>, key: string, value: V): void {
  map.set(key, value);
  if (map.size > REMEMBERED_MAX) map.delete(map.keys().next().value!);
}

export class SharedSessions {
  /** What each host was seen to do with sessions. */
  readonly #hosts = new Map<string, Partial<Record<Act, true>>>();
  readonly #holds = new Map<ByteString, Hold>();

  saw(host: string, act: Act): void {
    remember(this.#hosts, host, { ...this.#hosts.get(host), [act]: true });
  }

  acquired(host: string, key: ByteString, session: ByteString): void {
    if (!this.#hosts.get(host)?.lists) return;
    const hold = this.#holds.get(key);
    if (hold?.session !== session) remember(this.#holds, key, { key, session, host });
    else if (hold.host !== host) hold.other = host;
  }

  read(host: string, key: ByteString): void {
    const hold = this.#holds.get(key);
    if (hold === undefined || hold.host === host) return;
    const { lists, creates, asksNodeName } = this.#hosts.get(host) ?? {};
    if (lists && asksNodeName && !creates) hold.other = host;
  }

  /** The keys that are held now, by a session that two hosts seem to use. */
  holds(state: StateReader): Hold[] {
    for (const [key, { session }] of this.#holds)
      if (state.get(ENTRIES, key)?.value.session !== session) this.#holds.delete(key);
    return [...this.#holds.values()].filter(({ other }) => other !== undefined);
  }
}

const byMember = new WeakMap<Replica, SharedSessions>();

export function sharedSessionsOf(replica: Replica): SharedSessions {
  if (!byMember.has(replica)) byMember.set(replica, new SharedSessions());
  return byMember.get(replica)!;
}
