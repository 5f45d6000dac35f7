import { CONSUL_SESSION_LEASE } from '@lockstep/adapter-consul';
import type { ConsulRequest } from '../adapters/consul-request.ts';
import { CONSUL_LOCK_KEYS } from '../invariants/consul-locks.ts';
import { ConsulClient } from './consul-client.ts';

interface Session {
  readonly id: string;
  readonly ttlMs: number;
  readonly key: string;
  holds: boolean;
  /** The client does not release the lock before this time. */
  keepsUntilUs?: number;
}

/** Locks like Go's `Lock`, or by polling. It also abandons and repeats requests, and vanishes. */
export class ConsulLockClient extends ConsulClient {
  #session: Session | undefined;
  /** The releases that no later acquire has followed to a member yet. */
  readonly #releases: (ConsulRequest | undefined)[] = [];

  protected act(): void {
    const { stream, world } = this.context;
    const session = this.#session;
    const keeps = session?.holds && world.nowUs < (session.keepsUntilUs ?? 0);
    if (session === undefined) this.#create();
    else if (stream.chance(0.06)) this.#leave(session);
    else if (keeps || stream.chance(0.3)) this.#renew(session);
    else if (session.holds && stream.chance(0.8)) this.#release(session);
    else if (stream.chance(0.5)) this.#acquire(session);
    else this.#wait(session, 0);
  }

  #create(): void {
    const { stream, world } = this.context;
    const [ttlMs, sentUs] = [stream.between(200, 1000), world.nowUs];
    const body = JSON.stringify({
      TTL: `${ttlMs}ms`,
      LockDelay: stream.pick(['0s', '1ms', '300ms']),
      Behavior: stream.pick(['release', 'delete']),
    });
    this.ask('PUT session/create', body, (answer) => {
      if (answer !== undefined) {
        const key = stream.pick(CONSUL_LOCK_KEYS);
        this.#session = { id: JSON.parse(answer.text).ID, ttlMs, key, holds: false };
        this.#renewed(this.#session, sentUs);
      }
      this.done(20);
    });
  }

  /** A Consul session lasts for twice its TTL. */
  #renewed({ id, ttlMs }: Session, sentUs: number): void {
    const { tokens, consul } = this.context.oracle;
    tokens.renewed(CONSUL_SESSION_LEASE, consul!.locks.leaseIdOf(id), 2 * ttlMs, sentUs);
  }

  #renew(session: Session): void {
    const sentUs = this.context.world.nowUs;
    this.ask(`PUT session/renew/${session.id}`, '', (answer) => {
      if (answer?.status === 200) this.#renewed(session, sentUs);
      else if (answer !== undefined) this.#session = undefined;
      this.done(20);
    });
  }

  #leave({ id }: Session): void {
    this.#session = undefined;
    if (this.context.stream.chance(0.5)) this.done();
    else this.ask(`PUT session/destroy/${id}`, '', () => this.done());
  }

  #wait(session: Session, index: number): void {
    const { key } = session;
    this.read(key, `index=${index}&wait=300ms`, (entries, answer) => {
      const [entry] = entries ?? [];
      if (entry?.Session === session.id) {
        this.context.oracle.consul!.locks.shown(key, session.id, answer!.token);
      }
      if (entries === undefined) this.done();
      else if (entry?.Session === undefined) this.#take(session, entry?.ModifyIndex);
      else if (index === 0) this.#wait(session, answer!.index);
      else this.done(20);
    });
  }

  /** `consul lock` deletes a free key after use. */
  #take(session: Session, index: number | undefined): void {
    if (index === undefined || this.context.stream.chance(0.8)) this.#acquire(session);
    else this.ask(`DELETE kv/${session.key}?cas=${index}`, '', () => this.done(20));
  }

  #acquire(session: Session): void {
    const { id, key } = session;
    const request = this.ask(`PUT kv/${key}?acquire=${id}`, id, (answer) => {
      if (answer?.status === 500) this.#session = undefined;
      else if (answer?.text === 'true') {
        this.context.oracle.consul!.locks.acquired(key, id, answer.token);
        this.count(`consul lock taken: ${key}`);
        session.holds = true;
      }
      this.done(40);
    });
    if (request === undefined) return;
    // No member can tell a release that the network has reordered from a new one.
    request.onArrival = () => {
      for (const release of this.#releases.splice(0)) if (release) release.isLost = true;
    };
  }

  /** Sometimes sends a release to several members, and reacquires while the copies are delayed. */
  #release(session: Session): void {
    const { members, oracle, stream, world } = this.context;
    const line = `PUT kv/${session.key}?release=${session.id}`;
    session.holds = false;
    oracle.consul!.locks.givesUp(session.key, session.id);
    const copies = Array.from({ length: stream.pick([0, 4]) }, () =>
      members.pick(stream, false)?.askConsul(line, '', () => {}),
    );
    const request = this.ask(line, '', (answer) => {
      for (const copy of copies) copy?.abandon();
      this.#releases.push(request, ...copies);
      if (answer !== undefined && copies.length === 0) this.done(40);
      else {
        session.keepsUntilUs = world.nowUs + stream.exponential(300_000);
        this.#acquire(session);
      }
    });
  }
}
