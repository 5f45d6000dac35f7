import {
  CONSUL_ENTRIES,
  CONSUL_KEY_HOLDS,
  CONSUL_NAMED_HOLDS,
  CONSUL_SESSIONS,
  type ConsulEntry,
} from '@lockstep/adapter-consul';
import type { Revision, Token } from '@lockstep/model';
import type { AppliedTransaction, ChangeEvent } from '@lockstep/state-machine';
import type { World } from '../world.ts';
import { BRIDGED_PREFIX } from './bridged-places.ts';
import type { History } from './history.ts';
import { REDIS } from './registers.ts';

/** A separate bridged lock. Its places are the Redis key of this name and `BRIDGED_KEYS`. */
export const CONSUL_BRIDGED = `${BRIDGED_PREFIX}consul`;
export const BRIDGED_KEYS = [`${CONSUL_BRIDGED}/.lock`, `${CONSUL_BRIDGED}/leader`] as const;
export const CONSUL_LOCK_KEYS = [...BRIDGED_KEYS, 'job/.lock', 'leader'] as const;

interface Session {
  readonly leaseId: Revision;
  readonly lockDelayMs: number;
  isAlive: boolean;
}

/** Who holds Consul's locks on the canonical history, by the keys and tokens that clients see. */
export class ConsulLocks {
  isBound = false;
  readonly #world: World;
  readonly #sessions = new Map<string, Session>();
  /** The session on each Consul key, including mirrors, and the owner of the Redis key. */
  readonly #shown = new Map<string, string>();
  /** The token of each key's latest grant, and of the bridged lock's. */
  readonly #tokens = new Map<string, Token>();
  readonly #grants = new Map<string, string>();
  /** The cluster time at which each key's lock-delay ends. */
  readonly #opensAt = new Map<string, number>();
  /** Key and session of each client that believes it holds a lock. */
  readonly #relying = new Set<string>();

  constructor(world: World, history: History) {
    this.#world = world;
    history.listeners.push({ transaction: (transaction) => this.#transaction(transaction) });
  }

  /** The owners and mirrors at the bridged lock's places. */
  get contenders(): string[] {
    return [...BRIDGED_KEYS, CONSUL_BRIDGED].flatMap((key) => this.#shown.get(key) || []);
  }

  leaseIdOf(session: string): bigint {
    return BigInt(this.#sessions.get(session)!.leaseId);
  }

  /** An acquire or a read has shown this holder and token. */
  shown(key: string, owner: string, token: Token): void {
    const granted = this.#grants.get(`${key} ${token}`);
    if (granted === owner) return;
    this.#fail('OneHolder', key, `${owner} is shown with ${token}, which ${granted} was granted`);
  }

  /** The client relies on the lock until `givesUp`, or the end of its session. */
  acquired(key: string, session: string, token: Token): void {
    this.shown(key, session, token);
    this.#relying.add(`${key} ${session}`);
    if (this.#shown.get(key) !== session) this.#lost(key, session);
  }

  givesUp(key: string, session: string): void {
    this.#relying.delete(`${key} ${session}`);
  }

  #lost(key: string, session: string): void {
    if (!this.#relying.has(`${key} ${session}`) || !this.#sessions.get(session)!.isAlive) return;
    this.#fail('ConfirmedStands', key, `${session} loses it without a release`);
  }

  #transaction({ events, time }: AppliedTransaction): void {
    const changes = events.filter((event) => event.kind === 'change');
    for (const change of changes) {
      const { keyspace, key, record } = change;
      if (keyspace === CONSUL_SESSIONS) this.#session(change);
      else if (keyspace === CONSUL_ENTRIES) this.#entry(change, time);
      else if (keyspace.name === 'bridge/bindings' && key === CONSUL_BRIDGED) this.isBound = true;
      else if (keyspace === REDIS && key === CONSUL_BRIDGED) {
        this.#shown.set(key, (record?.value as { text: string } | undefined)?.text ?? '');
      }
    }
    for (const { keyspace, key: location, record, previous } of changes) {
      const isPlace = [CONSUL_NAMED_HOLDS, CONSUL_KEY_HOLDS, REDIS].some((one) => one === keyspace);
      if (!isPlace || record === undefined || record.token === previous?.token) continue;
      const key = keyspace === CONSUL_NAMED_HOLDS ? `${location}/.lock` : location;
      if (this.#isHolder(key)) this.#granted(key, record.token, time);
    }
    if (this.isBound) this.#checkPlaces();
  }

  #session({ key, record, previous }: ChangeEvent): void {
    const { createRevision: leaseId, value } = record ?? previous!;
    const lockDelayMs = Number((value as { lockDelayNs: bigint }).lockDelayNs) / 1e6;
    this.#sessions.set(key, { leaseId, lockDelayMs, isAlive: record !== undefined });
  }

  #entry({ key, record }: ChangeEvent, time: number): void {
    const before = this.#shown.get(key) ?? '';
    const after = (record?.value as ConsulEntry | undefined)?.session ?? '';
    this.#shown.set(key, after);
    const session = this.#sessions.get(before);
    if (before === after || session === undefined) return;
    if (after !== '') this.#fail('OneHolder', key, `${after} takes it from ${before}`);
    if (!session.isAlive) this.#opensAt.set(this.#lockOf(key), time + session.lockDelayMs);
    this.#lost(key, before);
  }

  #lockOf(key: string): string {
    return this.isBound && key.startsWith(CONSUL_BRIDGED) ? CONSUL_BRIDGED : key;
  }

  #isHolder(key: string): boolean {
    const owner = this.#shown.get(key) ?? '';
    return key === CONSUL_BRIDGED ? !/^$|^bridge /.test(owner) : this.#sessions.has(owner);
  }

  #granted(key: string, token: Token, time: number): void {
    const [lock, owner] = [this.#lockOf(key), this.#shown.get(key)!];
    const [last, opensAt] = [this.#tokens.get(lock) ?? 0, this.#opensAt.get(lock) ?? 0];
    if (token <= last) this.#fail('FencingMonotone', key, `token ${token} follows ${last}`);
    if (time < opensAt) this.#fail('LockDelay', key, `granted ${opensAt - time} ms too early`);
    this.#tokens.set(lock, token);
    this.#grants.set(`${key} ${token}`, owner);
  }

  #checkPlaces(): void {
    const places = [...BRIDGED_KEYS, CONSUL_BRIDGED];
    const holders = places.filter((key) => this.#isHolder(key));
    if (holders.length > 1) this.#fail('OneHolder', CONSUL_BRIDGED, `held at ${holders}`);
    const free = places.find((key) => !this.#shown.get(key));
    if (holders.length === 0 || free === undefined) return;
    this.#fail('MirrorsMatch', free, `it looks free while ${holders} is held`);
  }

  #fail(invariant: string, key: string, what: string): void {
    this.#world.fail(invariant, `consul ${key}: ${what}`);
  }
}
