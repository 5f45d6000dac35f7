// Three Redis clients take turns with one lock, and write while they hold it. They also keep trying
// a second lock that is never released, so that a hold spans every fault. Beside them, a writer
// runs in each protocol.
import { Redis } from 'ioredis';
import { Holds, monotonicNs } from '../../tools/checker/src/index.ts';
import { pass, until } from '../support/until.ts';
import { CONNECT, type Protocol, type Target } from './protocols.ts';
import { type Write, Writer } from './writer.ts';

const [TURNS, KEPT, WRITES] = ['shop:turns', 'shop:kept', 'shop:writes'];
const TURN_TTL_MS = 15_000;
const HOLD_MS = 250;
const ANSWER_MS_MAX = 3000;
const RUN_MS_MAX = 5_400_000;

export class Contenders {
  readonly #holds = new Holds();
  readonly writers: Writer[];
  /** The writes that a restore was allowed to lose. */
  readonly excused = new Set<Write>();
  readonly #turns: Write[] = [];
  readonly #target: Target;
  readonly #connections = new Map<string, Redis>();
  readonly #running: Promise<unknown>;
  #endMs = performance.now() + RUN_MS_MAX;
  #lastError = '';

  constructor(target: Target) {
    this.#target = target;
    this.writers = Object.keys(CONNECT).map((name) => new Writer(name as Protocol, target));
    this.#running = Promise.all([
      ...['a', 'b', 'c'].map((client) => this.#contend(client)),
      ...this.writers.map((writer) => writer.run(() => performance.now() < this.#endMs)),
    ]);
  }

  get writes(): Write[] {
    return this.#turns.concat(...this.writers.map(({ writes }) => writes));
  }

  reconnect(renewed: Pick<Target, 'cert' | 'key'>): void {
    Object.assign(this.#target, renewed);
    for (const client of [...this.writers, ...this.#connections.values()]) client.disconnect();
  }

  async stop(): Promise<void> {
    this.#endMs = 0;
    await this.#running;
    for (const connection of this.#connections.values()) connection.disconnect();
  }

  /** Waits until every client has had another turn. */
  progress(): Promise<void> {
    const { length } = this.#turns;
    const startMs = performance.now();
    const hasWritten = ({ writes }: Writer) => (writes.at(-1)?.atMs ?? 0) > startMs;
    const clients = () => new Set(this.#turns.slice(length).map(({ value }) => value[0]));
    return until(
      () => clients().size === 3 && this.writers.every(hasWritten),
      180_000,
      () => [this.#lastError, ...this.writers.map(({ lastError }) => lastError)].join('\n'),
    );
  }

  async violations(): Promise<string[]> {
    const writes = this.writes.filter((write) => !this.excused.has(write));
    const stored = await this.stored();
    const lost = writes
      .filter(({ value }) => !stored.has(value))
      .map(({ value }) => `lost ${value}`);
    return [...lost, ...this.#holds.violations()];
  }

  async stored(): Promise<Set<string>> {
    const turns = (await this.#call('reader', 'SMEMBERS', WRITES)) as string[];
    return new Set(turns.concat(...(await Promise.all(this.writers.map((one) => one.stored())))));
  }

  /** Does what a faulty cluster would. */
  async sabotage(): Promise<void> {
    const owner = (await this.#call('reader', 'GET', KEPT)) as string;
    await this.#call('reader', 'LOCK', 'RELEASE', KEPT, owner);
    await this.#call('reader', 'SREM', WRITES, this.writes[0]!.value);
  }

  /** Repeats the command on a new connection until it succeeds. Undefined after `stop`. */
  async #call(client: string, name: string, ...args: (string | number)[]): Promise<unknown> {
    while (performance.now() < this.#endMs) {
      const connection = this.#connections.get(client) ?? this.#connect();
      this.#connections.set(client, connection);
      try {
        return await connection.call(name, ...args);
      } catch (error) {
        this.#lastError = String(error);
        connection.disconnect();
        this.#connections.delete(client);
        await pass(200);
      }
    }
    return undefined;
  }

  #connect(): Redis {
    return new Redis({
      host: this.#target.host,
      port: 6380,
      tls: this.#target,
      commandTimeout: ANSWER_MS_MAX,
      enableReadyCheck: false,
      retryStrategy: null,
    }).on('error', () => {});
  }

  async #contend(client: string): Promise<void> {
    for (let turn = 0; performance.now() < this.#endMs; turn++) {
      const owner = `${client}${turn}`;
      const acquire = async (lock: string, ttlMs: number, ...more: string[]) => {
        const untilNs = monotonicNs() + ttlMs * 1e6;
        const token = await this.#call(
          client,
          'LOCK',
          'ACQUIRE',
          lock,
          owner,
          'PX',
          ttlMs,
          ...more,
        );
        if (typeof token !== 'number' || monotonicNs() > untilNs) return undefined;
        return this.#holds.begin({ client: owner, door: 'redis', key: lock, token }, untilNs);
      };
      await acquire(KEPT, RUN_MS_MAX);
      const endHold = await acquire(TURNS, TURN_TTL_MS, 'BLOCK', '1000');
      if (endHold !== undefined) {
        if ((await this.#call(client, 'SADD', WRITES, owner)) === undefined) return;
        this.#turns.push({ value: owner, atMs: performance.now() });
        await pass(HOLD_MS);
        endHold();
      }
      await this.#call(client, 'LOCK', 'RELEASE', TURNS, owner);
    }
  }
}
