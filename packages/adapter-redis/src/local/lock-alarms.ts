import { type ByteString, type Clock, NameMap, type Timer, type Token } from '@lockstep/model';
import type { RedisRecord } from '../state/value.ts';
import type { DoorSession } from './door-session.ts';

interface Alarm {
  readonly token: Token;
  readonly timer: Timer;
}

/** When a third of its time is left, a lock's holder hears of it. */
const LEFT_SHARE = 1 / 3;
/** Beyond it a connection has no further alarms: each is a timer. */
const ALARMS_MAX = 10_000;
/** Timers of the platform are 31-bit. */
const TTL_MS_MAX = 2 ** 31;

/**
 * Locks of one connection that are about to expire (CLIENT FENCING ON EXPIRING): it is told in time
 * to extend them, or, if it was paused, as soon as it reads again.
 */
export class LockAlarms {
  readonly #session: DoorSession;
  readonly #clock: Clock;
  /** By database and key. */
  readonly #alarms = new NameMap<Alarm>();

  constructor(session: DoorSession, clock: Clock) {
    this.#session = session;
    this.#clock = clock;
  }

  /** A key changed; `ttlMs` is what it has left now, `isTaken` that this connection just got it. */
  changed(
    name: ByteString,
    key: ByteString,
    record: RedisRecord | undefined,
    ttlMs: number,
    isTaken: boolean,
  ): void {
    const present = this.#alarms.get(name);
    if (present === undefined && !isTaken) return;
    present?.timer.cancel();
    this.#alarms.delete(name);
    const isStill = isTaken || record?.token === present?.token;
    if (record === undefined || record.deadline === 0 || !isStill) return;
    if (this.#alarms.size < ALARMS_MAX && ttlMs < TTL_MS_MAX)
      this.#set(name, key, record.token, ttlMs);
  }

  #set(name: ByteString, key: ByteString, token: Token, ttlMs: number): void {
    const endMs = this.#clock.monotonicMs() + ttlMs;
    const timer = this.#clock.setTimer(ttlMs * (1 - LEFT_SHARE), () => {
      if (this.#session.protocol !== 3) return;
      const leftMs = Math.max(0, Math.round(endMs - this.#clock.monotonicMs()));
      this.#session.deliver({ kind: 'push', items: ['lock-expiring', key, leftMs] });
    });
    this.#alarms.set(name, { token, timer });
  }

  /** FLUSHDB, FLUSHALL: its locks of that database are gone. */
  cleared(db: number): void {
    for (const name of this.#alarms.keys()) {
      if (!name.startsWith(`${db}/`)) continue;
      this.#alarms.get(name)!.timer.cancel();
      this.#alarms.delete(name);
    }
  }

  clear(): void {
    for (const { timer } of this.#alarms.values()) timer.cancel();
    this.#alarms.clear();
  }
}
