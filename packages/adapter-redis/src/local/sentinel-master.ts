import { type ByteString, type MemberId, NO_MEMBER } from '@lockstep/model';
import type { ReplicaStatus } from '@lockstep/replica';
import { type TenantId, tenantsOf } from '@lockstep/tenants';
import type { ServerContext } from './client-session.ts';
import { MasterChoice, reachesLeader } from './master-choice.ts';
import { type PublishedMember, publishedMembers, servingMembers } from './modes.ts';
import { notifyGuests } from './sentinel-guests.ts';
import { ReplicaEvents } from './sentinel-replicas.ts';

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
  const { master, isReplaced } = server.masterNews.choice;
  // The leader vouches for another master, even if this member has no connection to that one.
  const isVouched = server.replica.inContact && leader !== NO_MEMBER && leader !== master;
  const isReported = isReplaced && !server.quorum.isLost;
  const all = (isVouched || isReported ? publishedMembers : servingMembers)(
    server,
    server.masterPort ?? 'redis',
    status,
  );
  const find = (id: MemberId): PublishedMember | undefined => all.find((one) => one.member === id);
  const hasPeers = status.peers.some(({ connected }) => connected);
  return find(master) ?? find(leader) ?? (hasPeers ? find(member) : undefined);
}

const addressOf = ({ host, port }: PublishedMember): ByteString => `${host} ${port}`;

/** Publishes Sentinel's events under the names that clients asked for: Jedis never asks again. */
export class MasterNews {
  readonly choice = new MasterChoice();
  /** By tenant; 0 for the other clients. */
  readonly #names = new Map<TenantId, Set<ByteString>>();
  readonly #replicaEvents = new ReplicaEvents();
  readonly #log: (text: ByteString) => void;
  #named: PublishedMember | undefined;
  #wasListed = false;

  constructor(log: (text: ByteString) => void) {
    this.#log = log;
  }

  get lastNamed(): PublishedMember | undefined {
    return this.#named;
  }

  asked(name: ByteString, tenant: TenantId = 0): void {
    const names = this.#names.get(tenant) ?? new Set();
    if (names.size < NAMES_MAX && name.length <= NAME_BYTES_MAX) names.add(name);
    this.#names.set(tenant, names);
  }

  /** redis-py looks for its master's name in the list, so we never learn which name it misses. */
  listed(name: ByteString): void {
    if (this.#wasListed) return;
    this.#wasListed = true;
    this.#log(
      `A client has listed Sentinel's masters, and found only '${name}'. If it reports that its ` +
        'master is not found, as redis-py does for another name, set --redis-sentinel-name.',
    );
  }

  /** Called when the leader, or contact with it, changes. `passedMs` is the length of a beat. */
  changed(server: ServerContext, passedMs = 0): void {
    const status = server.replica.status();
    this.choice.update(server, status, passedMs);
    const master = masterOf(server, status);
    if (master === undefined) {
      if (server.quorum.isLost) this.#replicaEvents.forget();
      return;
    }
    // This member stands in during an election. But it may be the one that is cut off, so it does
    // not call clients away from a master that works.
    if (master.member !== this.choice.master && !reachesLeader(server, status)) return;
    if (master.member !== this.#named?.member) {
      const both = [this.#named ?? master, master].map(addressOf).join(' ');
      this.#named = master;
      this.#publish(server, '+switch-master', (name) => `${name} ${both}`);
    }
    // Replicas are compared only at beats, because each new connection also calls this.
    if (passedMs === 0) return;
    for (const [channel, one] of this.#replicaEvents.next(server, master)) {
      const replica = `slave ${one.host}:${one.port} ${addressOf(one)}`;
      this.#publish(server, channel, (name) => `${replica} @ ${name} ${addressOf(master)}`);
    }
  }

  #publish(
    server: ServerContext,
    channel: ByteString,
    news: (name: ByteString) => ByteString,
  ): void {
    const publish = (name: ByteString, tenant?: TenantId): void => {
      for (const channels of server.pubsub.all()) {
        channels.publish(channel, news(name), 'sentinel', tenant);
      }
    };
    publish(server.sentinelName);
    const ofGuests = new Set([server.sentinelName, ...(this.#names.get(GUESTS) ?? [])]);
    notifyGuests(server.sessions.values(), channel, [...ofGuests].map(news));
    for (const [tenant, names] of this.#names) {
      if (tenant === GUESTS) continue;
      if (tenant !== 0 && !tenantsOf(server.replica.state).byId(tenant)) this.#names.delete(tenant);
      else for (const name of names) if (name !== server.sentinelName) publish(name, tenant);
    }
  }
}
