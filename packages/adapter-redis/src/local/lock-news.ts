import type { ByteString, Clock, Token } from '@lockstep/model';
import type { AppliedTransaction, ChangeEvent, StateReader } from '@lockstep/state-machine';
import type { CommandSpec } from '../state/command.ts';
import { hasFlag } from '../state/command.ts';
import { decodeLockDetails } from '../state/lock-session.ts';
import type { RedisRecord } from '../state/value.ts';
import { ownerOf } from '../state/value.ts';
import type { DoorSession } from './door-session.ts';
import { LockAlarms } from './lock-alarms.ts';

/** CLIENT FENCE: writes of the connection go through only under that token. */
export interface Guard {
  readonly db: number;
  readonly key: ByteString;
  readonly token: Token;
}

/** What a connection asked to hear of locks. */
export interface LockInterest {
  /** CLIENT FENCING: the token of each lock that it takes. */
  readonly tellsTokens: boolean;
  /** … EXPIRING: which of them are about to end. */
  readonly tellsExpiry: boolean;
  readonly guard: Guard | undefined;
}

export const NO_INTEREST: LockInterest = {
  tellsTokens: false,
  tellsExpiry: false,
  guard: undefined,
};

/** Connections that hear of locks, in RESP3: that one is theirs, or that their guard is void. */
export class LockNews {
  readonly #clock: Clock;
  readonly #listeners = new Map<DoorSession, LockAlarms>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isEmpty(): boolean {
    return this.#listeners.size === 0;
  }

  changedInterest(session: DoorSession): void {
    const { tellsTokens, tellsExpiry, guard } = session.lockInterest;
    const alarms = this.#listeners.get(session);
    if (!tellsExpiry) alarms?.clear();
    if (!tellsTokens && guard === undefined) this.#listeners.delete(session);
    else if (alarms === undefined) {
      this.#listeners.set(session, new LockAlarms(session, this.#clock));
    }
  }

  changed(db: number, event: ChangeEvent, { time }: AppliedTransaction, state: StateReader): void {
    const { key, previous } = event;
    const record = event.record as RedisRecord | undefined;
    const isTaken =
      record !== undefined && record.token !== previous?.token && ownerOf(record) !== undefined;
    const taker = isTaken ? takerOf(state, event) : undefined;
    for (const [session, alarms] of [...this.#listeners]) {
      if (session.protocol !== 3) continue;
      const { tellsTokens, tellsExpiry, guard } = session.lockInterest;
      const ttl = record === undefined || record.deadline === 0 ? -1 : record.deadline - time;
      if (tellsTokens && isTaken && session.isAuthor) {
        session.deliver({ kind: 'push', items: ['fence', key, record.token, ttl] }, true);
      }
      if (tellsExpiry) {
        const isOwn = isTaken && (session.isAuthor || session.id === taker);
        alarms.changed(`${db}/${key}`, key, record, ttl, isOwn);
      }
      const isGuard = guard?.key === key && guard.db === db;
      if (isGuard && previous?.token === guard.token && record?.token !== guard.token) {
        session.deliver({ kind: 'push', items: ['fenced', key, guard.token] }, true);
      }
    }
  }

  /** FLUSHDB, FLUSHALL: every lock of a database is gone. */
  cleared(db: number): void {
    for (const [session, alarms] of [...this.#listeners]) {
      alarms.cleared(db);
      const { guard } = session.lockInterest;
      if (session.protocol !== 3 || guard?.db !== db) continue;
      session.deliver({ kind: 'push', items: ['fenced', guard.key, guard.token] }, true);
    }
  }
}

/** The connection that took a lock with LOCK, perhaps by waiting for it. */
function takerOf(state: StateReader, { keyspace, key }: ChangeEvent): number | undefined {
  const note = state.lockNote(keyspace, key);
  return note && decodeLockDetails(note.meta).client?.id;
}

/** Commands about locks themselves, and what the cluster keeps beside data. */
const UNGUARDED = /^(lock\||guard$|script\||function\||acl\||config\|)/;

/** The words with which a command of a guarded connection enters the log. */
export function guardedWords(
  { guard }: LockInterest,
  spec: CommandSpec,
  argv: readonly ByteString[],
): readonly ByteString[] {
  if (guard === undefined || !hasFlag(spec, 'write') || UNGUARDED.test(spec.name)) return argv;
  return ['GUARD', guard.key, String(guard.token), ...argv];
}
