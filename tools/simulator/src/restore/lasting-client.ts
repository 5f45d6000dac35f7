import type { MemberAdapters } from '../adapters/member-adapters.ts';
import type { Stream } from '../seed.ts';
import type { World } from '../world.ts';
import { LASTING_SESSIONS, type LastingSession } from './lasting-sessions.ts';

const PATIENCE_MS = 1000;

/** The cluster that is running. */
export interface Host {
  readonly world: World;
  /** The adapters of a random member, if it is up. */
  pick(stream: Stream): MemberAdapters | undefined;
}

type Count = (what: string) => void;

/**
 * A client that outlives its clusters. It takes keys that nobody deletes, and reconnects often.
 * UndoneIsReported: if a cluster resumes its session, lease or watch, the key that it took last
 * exists there. Otherwise the client would go on believing in a lock or value that was undone.
 */
export class LastingClient {
  readonly #kind: string;
  readonly #name: string;
  readonly #session: LastingSession;
  readonly #count: Count;
  #taken: { readonly key: string; readonly at: Host } | undefined;
  #keys = 0;

  constructor(kind: string, number: number, count: Count) {
    this.#kind = kind;
    this.#name = `${kind.replace(' ', '-')}-${number}`;
    this.#session = LASTING_SESSIONS[kind]!();
    this.#count = count;
  }

  /** Some clients miss a whole cluster, and come back only after the next restore. */
  moveTo(host: Host): void {
    const stream = host.world.stream(this.#name);
    if (stream.chance(0.8)) this.#visitLater(host, stream, stream.pick([200, 1500]));
  }

  #visitLater(host: Host, stream: Stream, thinkMs: number): void {
    host.world.after(stream.exponential(thinkMs) * 1000, undefined, 'client', () => {
      const next = (): void => this.#visitLater(host, stream, thinkMs);
      const adapters = host.pick(stream);
      if (adapters === undefined) next();
      else this.#visit(host, adapters, next);
    });
  }

  #visit(host: Host, adapters: MemberAdapters, done: () => void): void {
    const { world } = host;
    const [taken, key] = [this.#taken, `${this.#name}.${++this.#keys}`];
    const end = (): void => {
      timeout.run = undefined;
      visit.close();
      done();
    };
    const timeout = world.after(PATIENCE_MS * 1000, undefined, 'client', end);
    const take = (): void =>
      visit.take(key, () => {
        world.trace(() => `${key} is taken`);
        this.#taken = { key, at: host };
        end();
      });
    const check = (exists: boolean): void => {
      if (exists) take();
      else world.fail('UndoneIsReported', `${taken?.key} is gone, but its ${this.#kind} continues`);
    };
    const visit = this.#session(adapters, (isAlive) => {
      if (taken !== undefined && taken.at !== host) {
        this.#count(`${this.#kind} ${isAlive ? 'continued' : 'ended'} in a new cluster`);
      }
      if (!isAlive) {
        this.#taken = undefined;
        end();
      } else if (taken === undefined) take();
      else visit.has(taken.key, check);
    });
  }
}

export const lastingClients = (perKind: number, count: Count): LastingClient[] =>
  Object.keys(LASTING_SESSIONS).flatMap((kind) =>
    Array.from({ length: perKind }, (_, number) => new LastingClient(kind, number, count)),
  );
