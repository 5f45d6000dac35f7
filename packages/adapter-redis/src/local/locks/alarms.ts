import { type ByteString, type Clock, NameMap, type Timer, type Token } from '@lockstep/model';
import type { RedisRecord } from '../../state/value.ts';
import type { ClientSession } from '../client-session.ts';

interface Alarm {
  readonly token: Token;
  readonly timer: Timer;
}

/** The holder is notified when this share of the TTL is left. */
const LEFT_SHARE = 1 / 3;
/** Per connection, because each alarm is a timer. */
const ALARMS_MAX = 10_000;
/** Node's timers take at most 31 bits. */
const TTL_MS_MAX = 2 ** 31;

/**
 * CLIENT FENCING ON EXPIRING: warns a connection before its locks expire, in time to extend them. A
 * client that was paused finds the warning when it reads again.
 */
export class LockAlarms {
  readonly #session: ClientSession;
  readonly #clock: Clock;
  /** By database and key. */
  readonly #alarms = new NameMap<Alarm>();

  constructor(session: ClientSession, clock: Clock) {
    this.#session = session;
    this.#clock = clock;
  }

  /** `ttlMs` is the key's remaining time. `isTaken` means that this connection just acquired it. */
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
