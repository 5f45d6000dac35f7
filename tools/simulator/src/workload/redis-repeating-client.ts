import { SINCE } from '@lockstep/model';
import { type Holding, REPEATED_PREFIX } from '../invariants/confirmed-locks.ts';
import { type RedisConnection, RespError, type RespValue } from './redis-connection.ts';
import { isOperating, RedisProtocolClient } from './redis-protocol-client.ts';

const LOCKS = 2;
const MODES = ['PX', 'PX SHARED', 'SESSION', 'PX SESSION'] as const;
type Mode = (typeof MODES)[number];

interface Attempt {
  readonly name: string;
  readonly owner: string;
  readonly mode: Mode;
}

interface Manner {
  readonly abandons: boolean;
  /** Mean pause after the reply. */
  readonly restMs: number;
}

/** A request's reply, when it was sent, and the id of its connection. */
type Answered = (value: RespValue | undefined, sentUs: number, connection: number) => void;

/**
 * Abandons lock requests, closes their connections and repeats them on another. The network still
 * delivers the first copy, up to seconds later. The client uses only the safe forms: a release
 * names its token, and each share has its own owner.
 */
export class RedisRepeatingClient extends RedisProtocolClient {
  #hold: (Attempt & Holding) | undefined;
  /** The id of the connection whose end releases the current SESSION lock. */
  #session: number | undefined;
  /** Kept from one exclusive lock to the next, so that late requests meet later grants. */
  #owner: string | undefined;
  /** An abandoned copy of the last request may still be in flight. */
  #hasAbandoned = false;
  readonly #ids = new Map<RedisConnection, number>();

  protected use(connection: RedisConnection): void {
    const { stream } = this.context;
    const hold = this.#hold;
    const draw = stream.below(100);
    if ((connection.adapters.node.replica?.state.featureLevel ?? 0) < SINCE.lockLifetimes) {
      this.done(300);
    } else if (hold === undefined) this.#acquire(this.#newClaim());
    else if (this.#hasAbandoned && hold.mode !== 'SESSION' && draw < 80) this.#outlast(hold);
    else if (draw < 20) this.done(600);
    else if (draw < 40) this.#acquire(hold);
    else if (draw < 70 && hold.mode !== 'SESSION') this.#extend(hold);
    else this.#release(hold);
  }

  #newClaim(): Attempt {
    const { stream } = this.context;
    const mode = stream.pick(MODES);
    this.#owner ??= this.unique();
    const owner = mode === 'PX SHARED' ? this.unique() : this.#owner;
    return { name: `${REPEATED_PREFIX}${stream.below(LOCKS)}`, owner, mode };
  }

  #ttlMs(): number {
    return this.context.stream.pick([20, 200, 1000, 3000]);
  }

  #acquire({ name, owner, mode }: Attempt): void {
    const { stream, oracle } = this.context;
    const ttlMs = mode === 'SESSION' ? Number.POSITIVE_INFINITY : this.#ttlMs();
    const words = ['LOCK', 'ACQUIRE', name, owner, ...mode.replace('PX', `PX ${ttlMs}`).split(' ')];
    if (stream.chance(0.7)) words.push('BLOCK', String(stream.between(50, 2000)));
    const { confirmedLocks } = oracle.promises;
    if (this.#hold !== undefined) confirmedLocks.asked(this.#hold, ttlMs);
    this.#ask(words, (token, sentUs, connection) => {
      if (typeof token !== 'number') return;
      this.#hold = { name, owner, mode, token };
      const session = mode.endsWith('SESSION') ? connection : undefined;
      confirmedLocks.confirmed(this.#hold, sentUs, ttlMs, session);
      this.#session = session;
      this.count('lock confirmed to a repeating client');
    });
  }

  /** Extends by a long TTL and pauses, so that the abandoned copy arrives within that TTL. */
  #outlast(hold: Holding): void {
    this.#extend(hold, 3000, { abandons: false, restMs: 800 });
  }

  #extend(hold: Holding, ttlMs = this.#ttlMs(), manner?: Manner): void {
    const { confirmedLocks } = this.context.oracle.promises;
    const { name, owner, token } = hold;
    confirmedLocks.asked(hold, ttlMs);
    const words = ['LOCK', 'EXTEND', name, owner, 'PX', String(ttlMs), 'TOKEN', String(token)];
    this.#ask(
      words,
      (value, sentUs) => {
        if (value === 1) confirmedLocks.confirmed(hold, sentUs, ttlMs, this.#session);
        else if (value === 0) this.#hold = undefined;
      },
      manner,
    );
  }

  #release(hold: Holding): void {
    this.context.oracle.promises.confirmedLocks.asked(hold, 0);
    this.#hold = undefined;
    // The owner is used again only if the release is answered.
    const owner = this.#owner;
    this.#owner = undefined;
    this.#ask(['LOCK', 'RELEASE', hold.name, hold.owner, 'TOKEN', String(hold.token)], (value) => {
      if (typeof value === 'number') this.#owner = owner;
    });
  }

  /** Sends a request, sometimes after an abandoned copy of it, and then calls `done`. */
  #ask(words: readonly string[], answered: Answered, manner?: Manner): void {
    const { stream, world } = this.context;
    this.#hasAbandoned = manner?.abandons ?? stream.chance(0.4);
    if (this.#hasAbandoned) this.#abandon(words);
    const connection = this.connected();
    if (connection === undefined) {
      this.done(200);
      return;
    }
    if (!this.#ids.has(connection)) {
      this.#ids.clear();
      connection.ask(['CLIENT', 'ID'], (id) => this.#ids.set(connection, Number(id)));
    }
    const sentUs = world.nowUs;
    connection.ask(words, (value) => {
      if (value instanceof RespError && !isOperating(value) && !/^QUEUEFULL/.test(value.text)) {
        world.fail('ConfirmedStands', `${words.join(' ')}: ${value.text}`);
      }
      answered(value, sentUs, this.#ids.get(connection)!);
      this.done(manner?.restMs ?? (this.#hasAbandoned ? 5 : undefined));
    });
  }

  #abandon(words: readonly string[]): void {
    const { stream } = this.context;
    const connection = this.connected();
    if (connection === undefined) return;
    this.count('lock request abandoned');
    connection.socket.delay(stream.exponential(stream.pick([5_000, 300_000])));
    connection.tell(words);
    connection.socket.delay(stream.exponential(stream.pick([100, 200_000])));
    this.leave();
  }
}
