import { FEATURE_LEVEL } from '@lockstep/state-machine';
import type { MemberAdapters } from '../adapters/member-adapters.ts';
import { isCalm } from '../settings.ts';
import { COSTLY } from '../work.ts';
import { CONNECT, type Done, PROTOCOLS } from './plain-connection.ts';
import { ProtocolClient, type ProtocolContext } from './protocol-client.ts';

/** Enough to keep a member busy for longer than the TTL of a `RenewingClient`. */
const REQUESTS = 480;
const TTL_MS = 6000;
/** Lets the renewing clients take their leases first. */
const START_DELAY_MS = 500;
const POLL_MS = 100;
/** It gives up after this long without any reply. */
const PATIENCE_MS = 8000;

/** How many reads and writes of careless clients each member has answered. */
const replies = {
  read: new WeakMap<MemberAdapters, number>(),
  write: new WeakMap<MemberAdapters, number>(),
};

/** A random member, if it has a leader and the cluster has agreed on the feature level. */
export function pickReady({ members, stream }: ProtocolContext): MemberAdapters | undefined {
  const adapters = members.pick(stream, false);
  const replica = adapters?.node.replica;
  const isReady = replica?.serving && replica.inContact && replica.joined;
  return isReady && replica.state.featureLevel === FEATURE_LEVEL ? adapters : undefined;
}

/**
 * Sends hundreds of costly writes or reads at once, on one connection or many.
 * SlowedNotRefused: without faults it gets no error, and its replies keep coming. A lane is first
 * in, first out, so each of them can follow one flood of the same kind by each other client.
 */
export class CarelessClient extends ProtocolClient {
  protected act(): void {
    const adapters = pickReady(this.context);
    if (adapters === undefined) this.done(200);
    else this.later(START_DELAY_MS, () => (adapters.isOpen ? this.#flood(adapters) : this.done()));
  }

  #flood(adapters: MemberAdapters): void {
    const { stream, world, settings, name } = this.context;
    const protocol = stream.pick(PROTOCOLS);
    const kind = stream.pick(['write', 'write', 'read'] as const);
    const connections = Array.from({ length: stream.pick([1, 1, 40]) }, () =>
      CONNECT[protocol](this.context, adapters, `${COSTLY}-${this.unique()}`, TTL_MS),
    );
    world.trace(
      () => `${name} to n${adapters.node.id}: ${protocol} ${kind}s on ${connections.length}`,
    );
    let left = REQUESTS;
    let heardMs = world.nowMs;
    const aheadMax = REQUESTS * ((settings.carelessClients ?? 1) - 1);
    const given = (): number => replies[kind].get(adapters) ?? 0;
    let [givenAtReply, givenAtPoll] = [given(), given()];
    let isOver = false;
    const end: Done = (failure) => {
      if (isOver) return;
      isOver = true;
      if (failure === undefined) this.count(`careless ${protocol} ${kind}s answered`);
      else if (isCalm(world, settings)) {
        world.fail('SlowedNotRefused', `${name}, with ${protocol} ${kind}s: ${failure}`);
      }
      for (const connection of connections) connection.close();
      this.done();
    };
    const answered: Done = (failure) => {
      heardMs = world.nowMs;
      givenAtReply = given() + 1;
      replies[kind].set(adapters, givenAtReply);
      if (failure !== undefined || --left === 0) end(failure);
    };
    const watch = (): void => {
      if (given() > givenAtPoll && given() - givenAtReply <= aheadMax) heardMs = world.nowMs;
      givenAtPoll = given();
      if (world.nowMs - heardMs > PATIENCE_MS) end('no reply');
      if (!isOver) this.later(POLL_MS, watch);
    };
    watch();
    for (const connection of connections) {
      const ping = (): void =>
        this.later(TTL_MS / 3, () => {
          if (isOver) return;
          connection.renew(() => {});
          ping();
        });
      if (protocol === 'zookeeper') ping();
      connection.open((failure) => {
        heardMs = world.nowMs;
        if (failure !== undefined) end(failure);
        for (let i = 0; i < REQUESTS / connections.length && !isOver; i++)
          connection[kind](answered);
      });
    }
  }
}
