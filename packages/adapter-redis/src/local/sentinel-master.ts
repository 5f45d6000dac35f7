import type { ByteString } from '@lockstep/model';
import type { ServerContext } from './client-session.ts';
import { type PublishedMember, publishedMembers } from './modes.ts';

/** Bounds the remembered master names, because any client may ask for any name. */
const NAMES_MAX = 64;
const NAME_BYTES_MAX = 256;

/**
 * The master that a Sentinel reports: the leader, or this member if the leader has no Redis port.
 * All members should report the same one, or clients that ask each (Redisson) keep switching. A
 * member without a majority reports none, so that clients ask the next Sentinel.
 */
export function masterOf(server: ServerContext): PublishedMember | undefined {
  if (!server.replica.inContact) return undefined;
  const { leader, member } = server.replica.status();
  const all = publishedMembers(server, 'redis');
  return all.find((one) => one.member === leader) ?? all.find((one) => one.member === member);
}

/** Publishes +switch-master under the names that clients asked for: Jedis never asks again. */
export class MasterNews {
  readonly #names = new Set<ByteString>();
  #named: PublishedMember | undefined;

  asked(name: ByteString): void {
    if (this.#names.size < NAMES_MAX && name.length <= NAME_BYTES_MAX) this.#names.add(name);
  }

  /** Called when the leader, or contact with it, changes. */
  changed(server: ServerContext): void {
    const master = masterOf(server);
    if (master === undefined || master.member === this.#named?.member) return;
    const both = [this.#named ?? master, master].map(({ host, port }) => `${host} ${port}`);
    this.#named = master;
    for (const name of new Set([server.sentinelName, ...this.#names])) {
      server.pubsub.publish('+switch-master', [name, ...both].join(' '), 'sentinel');
    }
  }
}
