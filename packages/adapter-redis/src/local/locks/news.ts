import type { ByteString, Clock, Token } from '@lockstep/model';
import type { AppliedTransaction, ChangeEvent, StateReader } from '@lockstep/state-machine';
import type { CommandSpec } from '../../state/command.ts';
import { hasFlag } from '../../state/command.ts';
import type { RedisRecord } from '../../state/value.ts';
import type { ClientSession } from '../client-session.ts';
import { LockAlarms } from './alarms.ts';
import { keepsToken, newOwnerOf, takerOf } from './change.ts';

/** CLIENT FENCE: the connection's writes succeed only while the lock has this token. */
export interface Guard {
  readonly db: number;
  readonly key: ByteString;
  readonly token: Token;
}

/** The lock notifications and the guard that a connection has asked for. */
export interface LockInterest {
  /** CLIENT FENCING: push the token of each lock that the connection acquires. */
  readonly wantsTokens: boolean;
  /** CLIENT FENCING ON EXPIRING: also warn before those locks expire. */
  readonly wantsExpiry: boolean;
  readonly guard: Guard | undefined;
}

export const NO_INTEREST: LockInterest = {
  wantsTokens: false,
  wantsExpiry: false,
  guard: undefined,
};

/** Sends RESP3 pushes when a connection acquires a lock, or its guard's token becomes stale. */
export class LockNews {
  readonly #clock: Clock;
  readonly #listeners = new Map<ClientSession, LockAlarms>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isEmpty(): boolean {
    return this.#listeners.size === 0;
  }

  changedInterest(session: ClientSession): void {
    const { wantsTokens, wantsExpiry, guard } = session.lockInterest;
    const alarms = this.#listeners.get(session);
    if (!wantsExpiry) alarms?.clear();
    if (!wantsTokens && guard === undefined) this.#listeners.delete(session);
    else if (alarms === undefined) {
      this.#listeners.set(session, new LockAlarms(session, this.#clock));
    }
  }

  changed(db: number, event: ChangeEvent, { time }: AppliedTransaction, state: StateReader): void {
    const { key, previous } = event;
    const record = event.record as RedisRecord | undefined;
    const isTaken = record !== undefined && newOwnerOf(event) !== undefined;
    const taker = isTaken ? takerOf(state, event)?.id : undefined;
    for (const [session, alarms] of [...this.#listeners]) {
      if (session.protocol !== 3) continue;
      const { wantsTokens, wantsExpiry, guard } = session.lockInterest;
      const ttl = record === undefined || record.deadline === 0 ? -1 : record.deadline - time;
      if (wantsTokens && isTaken && session.isAuthor) {
        session.deliver({ kind: 'push', items: ['fence', key, record.token, ttl] }, true);
      }
      if (wantsExpiry) {
        const isOwn = isTaken && (session.isAuthor || session.id === taker);
        alarms.changed(`${db}/${key}`, key, record, ttl, isOwn);
      }
      const isGuard = guard?.key === key && guard.db === db;
      if (isGuard && previous?.token === guard.token && !keepsToken(event)) {
        session.deliver({ kind: 'push', items: ['fenced', key, guard.token] }, true);
      }
    }
  }

  cleared(db: number): void {
    for (const [session, alarms] of [...this.#listeners]) {
      alarms.cleared(db);
      const { guard } = session.lockInterest;
      if (session.protocol !== 3 || guard?.db !== db) continue;
      session.deliver({ kind: 'push', items: ['fenced', guard.key, guard.token] }, true);
    }
  }
}

/** Lock commands, and commands that change scripts, users or options instead of keys. */
const UNGUARDED = /^(lock\||guard$|script\||function\||acl\||config\|)/;

/** Wraps a write in GUARD if the connection has set CLIENT FENCE. */
export function guardedWords(
  { guard }: LockInterest,
  spec: CommandSpec,
  argv: readonly ByteString[],
): readonly ByteString[] {
  if (guard === undefined || !hasFlag(spec, 'write') || UNGUARDED.test(spec.name)) return argv;
  return ['GUARD', guard.key, String(guard.token), ...argv];
}
