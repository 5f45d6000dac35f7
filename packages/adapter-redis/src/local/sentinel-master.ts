import { type ByteString, type MemberId, NO_MEMBER } from '@lockstep/model';
import type { ReplicaStatus } from '@lockstep/replica';
import { type TenantId, tenantsOf } from '@lockstep/tenants';
import type { ServerContext } from './client-session.ts';
import { MasterChoice } from './master-choice.ts';
import { type PublishedMember, publishedMembers, servingMembers } from './modes.ts';
import { notifyGuests, SWITCH_MASTER } from './sentinel-guests.ts';

/** Bounds the names remembered for each tenant, because any client may ask for any name. */
const NAMES_MAX = 64;
const NAME_BYTES_MAX = 256;
/** In place of a tenant, for clients that have not logged in. */
export const GUESTS: TenantId = -1;

/**
 * The master that a Sentinel reports: the chosen one, or else the leader, or else this member. A
 * member without a majority reports none, so that clients ask the next Sentinel.
 */
export function masterOf(
  server: ServerContext,
  status: ReplicaStatus = server.replica.status(),
): PublishedMember | undefined {
  const { leader, member } = status;
  const { master } = server.masterNews.choice;
  // The leader vouches for another master, even if this member has no connection to that one.
  const isVouched = server.replica.inContact && leader !== NO_MEMBER && leader !== master;
  const all = (isVouched ? publishedMembers : servingMembers)(
    server,
    server.masterPort ?? 'redis',
    status,
  );
  const find = (id: MemberId): PublishedMember | undefined => all.find((one) => one.member === id);
  return find(master) ?? find(leader) ?? find(member);
}

/** Publishes +switch-master under the names that clients asked for: Jedis never asks again. */
export class MasterNews {
  readonly choice = new MasterChoice();
  /** By tenant; 0 for the other clients. */
  readonly #names = new Map<TenantId, Set<ByteString>>();
  #named: PublishedMember | undefined;

  asked(name: ByteString, tenant: TenantId = 0): void {
    const names = this.#names.get(tenant) ?? new Set();
    if (names.size < NAMES_MAX && name.length <= NAME_BYTES_MAX) names.add(name);
    this.#names.set(tenant, names);
  }

  /** Called when the leader, or contact with it, changes. `passedMs` is the length of a beat. */
  changed(server: ServerContext, passedMs = 0): void {
    const status = server.replica.status();
    this.choice.update(server, status, passedMs);
    const master = masterOf(server, status);
    if (master === undefined || master.member === this.#named?.member) return;
    const both = [this.#named ?? master, master].map(({ host, port }) => `${host} ${port}`);
    this.#named = master;
    const news = (name: ByteString): ByteString => [name, ...both].join(' ');
    const publish = (name: ByteString, tenant?: TenantId): void => {
      for (const channels of server.pubsub.all()) {
        channels.publish(SWITCH_MASTER, news(name), 'sentinel', tenant);
      }
    };
    publish(server.sentinelName);
    const ofGuests = new Set([server.sentinelName, ...(this.#names.get(GUESTS) ?? [])]);
    notifyGuests(server.sessions.values(), [...ofGuests].map(news));
    for (const [tenant, names] of this.#names) {
      if (tenant === GUESTS) continue;
      if (tenant !== 0 && !tenantsOf(server.replica.state).byId(tenant)) this.#names.delete(tenant);
      else for (const name of names) if (name !== server.sentinelName) publish(name, tenant);
    }
  }
}
