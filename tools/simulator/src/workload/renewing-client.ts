import { isCalm } from '../settings.ts';
import { pickReady } from './careless-client.ts';
import { CONNECT, type Done, type Protocol } from './plain-connection.ts';
import { ProtocolClient, type ProtocolContext } from './protocol-client.ts';

/** ZooKeeper's shortest session timeout by default. */
const TTL_MS = 4000;

/**
 * RenewerKeepsLease: without faults, a client that renews every third of its TTL keeps its lease,
 * whatever other clients send. It must also know that: each renewal is confirmed before the TTL of
 * the one before has run out.
 */
export class RenewingClient extends ProtocolClient {
  readonly #protocol: Protocol;

  constructor(context: ProtocolContext, protocol: Protocol) {
    super(context);
    this.#protocol = protocol;
  }

  protected act(): void {
    const { world, settings, name } = this.context;
    const adapters = pickReady(this.context);
    if (adapters === undefined) {
      this.done(100);
      return;
    }
    const connection = CONNECT[this.#protocol](this.context, adapters, this.unique(), TTL_MS);
    let confirmed = 0;
    let isOver = false;
    const end: Done = (failure) => {
      if (isOver) return;
      isOver = true;
      if (failure !== undefined && isCalm(world, settings)) {
        world.fail('RenewerKeepsLease', `${name} at member ${adapters.node.id}: ${failure}`);
      }
      connection.close();
      this.done();
    };
    const expectBy = (atMs: number): void => {
      const before = confirmed;
      this.later(atMs - world.nowMs, () => {
        if (confirmed === before) end(`nothing was confirmed for ${TTL_MS} ms`);
      });
    };
    const send = (request: 'open' | 'renew'): void => {
      const sentMs = world.nowMs;
      connection[request]((failure) => {
        if (failure !== undefined || this.stopped) end(failure);
        if (isOver) return;
        confirmed++;
        if (request === 'renew')
          this.count(`${this.#protocol} lease renewed beside careless clients`);
        expectBy(sentMs + TTL_MS);
        this.later(sentMs + TTL_MS / 3 - world.nowMs, () => isOver || send('renew'));
      });
    };
    expectBy(world.nowMs + TTL_MS);
    send('open');
  }
}
