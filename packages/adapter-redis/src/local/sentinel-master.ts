import type { ByteString } from '@lockstep/model';
import type { Door } from './door-session.ts';
import { type FacedMember, publishedMembers } from './face.ts';

/** Names that are remembered, and how long each may be: any client may ask for any. */
const NAMES_MAX = 64;
const NAME_BYTES_MAX = 256;

/**
 * The master that a Sentinel names. Every member takes writes, but all must name the same, or
 * clients that ask each in turn (Redisson) move all the time: the leader, unless it has no Redis
 * port. A member that has lost its majority names none, so that clients ask the next Sentinel.
 */
export function masterOf(door: Door): FacedMember | undefined {
  if (!door.replica.inContact) return undefined;
  const { leader, member } = door.replica.status();
  const all = publishedMembers(door, 'redis');
  return all.find((one) => one.member === leader) ?? all.find((one) => one.member === member);
}

/** Tells of a new master: some clients (Jedis) never ask again, and listen under their name. */
export class MasterNews {
  readonly #names = new Set<ByteString>();
  #named: FacedMember | undefined;

  asked(name: ByteString): void {
    if (this.#names.size < NAMES_MAX && name.length <= NAME_BYTES_MAX) this.#names.add(name);
  }

  /** The leader or the contact with it has changed. */
  changed(door: Door): void {
    const master = masterOf(door);
    if (master === undefined || master.member === this.#named?.member) return;
    const both = [this.#named ?? master, master].map(({ host, port }) => `${host} ${port}`);
    this.#named = master;
    for (const name of new Set([door.sentinelName, ...this.#names])) {
      door.pubsub.publish('+switch-master', [name, ...both].join(' '), 'sentinel');
    }
  }
}
