import { mapSliced, type Sliced } from '@lockstep/model';
import { caughtUp } from '@lockstep/replica';
import type { HolderOrWaiter, Lock, LockDetail, LockList } from '../api.ts';
import { missingOf, wantedOf, withClients } from '../clients/identify.ts';
import { lockEvents } from '../history/lock-events.ts';
import { OneAtATime } from '../one-at-a-time.ts';
import { inSlices } from '../replica-calls.ts';
import { type ApiCall, ApiError, type ApiRoute } from '../route.ts';
import { sendHeaders, sendSliced } from '../send.ts';
import { ownClients } from '../tenants/tenant-scope.ts';
import type { WaitMonitor } from '../waits/wait-monitor.ts';
import { wholeName } from './abbreviation.ts';
import { type IdentifyHolders, locksOfClient, withHolderClients } from './holder-clients.ts';
import { findLocks } from './lock-listing.ts';
import type { LockMonitor } from './lock-monitor.ts';
import { filterOf, type LockFilter, requireSource } from './lock-query.ts';
import { lockReaderOf, partyFor } from './lock-reader.ts';
import { holderOrWaiterOf, WAITERS_SHOWN } from './lock-source.ts';
import { byWallClock, withRenewal } from './party-times.ts';
import { unlock } from './unlock.ts';

export function lockRoutes(monitor: LockMonitor, waits?: WaitMonitor): ApiRoute[] {
  const listings = new OneAtATime();
  const list = async (call: ApiCall): Promise<undefined> => {
    const filter = filterOf(call);
    const clusterMs = await caughtUp(monitor.replica);
    sendHeaders(call.response);
    return listings.run(call.tenant, async () => {
      await monitor.loaded();
      if (call.response.destroyed) return undefined;
      const listed = await inSlices(call, listOf(monitor, filter, clusterMs));
      const identify: IdentifyHolders = (locks) =>
        withHolderClients(monitor, locks, filter, Math.max(clusterMs, monitor.replica.state.time));
      const client = call.query.get('client');
      const named = client
        ? await locksOfClient(call, listed.locks, client, identify)
        : call.query.get('clients') === '1' && (await identify(listed.locks));
      return sendSliced(call.response, { ...listed, ...named });
    });
  };
  return [
    { method: 'GET', path: '/api/locks', tenants: true, answer: list },
    {
      method: 'GET',
      path: '/api/lock',
      tenants: true,
      answer: (call) => detail(monitor, waits, call),
    },
    { method: 'POST', path: '/api/unlock', tenants: true, answer: (call) => unlock(monitor, call) },
  ];
}

function* listOf(
  monitor: LockMonitor,
  { prefix, all, tenant }: LockFilter,
  clusterMs: number,
): Sliced<LockList> {
  const { replica } = monitor;
  const { revision } = replica.state;
  const locks: Lock[] = yield* mapSliced(
    yield* findLocks(monitor, prefix, all, undefined, tenant),
    ({ source, key }) => source.lock(key, Math.max(clusterMs, replica.state.time), all),
  );
  return { revision, locks };
}

async function detail(
  monitor: LockMonitor,
  waits: WaitMonitor | undefined,
  call: ApiCall,
): Promise<LockDetail> {
  const { query, tenant } = call;
  const source = requireSource(monitor, query.get('protocol'));
  const given = query.get('name');
  if (given === null) throw new ApiError(400, 'name is missing', 'add &name=NAME to the URL');
  const clusterMs = await caughtUp(monitor.replica);
  await monitor.loaded();
  const name = await wholeName(monitor, call, given);
  const key = monitor.tenants.keyFor(tenant, source, name);
  const lock = { protocol: source.protocol, name, revision: monitor.replica.state.revision };
  // To a tenant, the locks of others look as if they had never been held.
  const isShown = !source.isHidden(key) && monitor.tenants.shows(tenant, source, key);
  if (!isShown) return { ...lock, holders: [], queue: [], waiters: 0, history: [] };
  const [holders, queue] = monitor.places.parties(source, key, clusterMs, WAITERS_SHOWN);
  const parties = [
    ...holders.map((one) => withRenewal(monitor, source, key, one, clusterMs)),
    ...queue,
  ].map((one) => byWallClock(monitor, one, clusterMs));
  const [own] = holders[0]?.lease === undefined ? [source] : monitor.places.unbridged(source, key);
  const bridged = own !== source && { leaseProtocol: own.protocol };
  const { waiters = 0, blockedBy } = source.lock(key, clusterMs, true) ?? {};
  const past = await lockEvents(monitor, source, key, call);
  const [identified, outside = []] = await Promise.all([
    monitor.identify(parties.map((one) => wantedOf(source.protocol, key, one))),
    holders.length > 0 ? waits?.unqueued({ protocol: source.protocol, key }) : undefined,
  ]);
  const found = ownClients(tenant, identified);
  const unqueued = outside
    .filter(({ client }) => tenant === undefined || client.tenant === tenant.rights().name)
    .filter(({ party }) => !queue.some(({ owner }) => owner === party.owner))
    .map(({ party, client }) => ({ ...holderOrWaiterOf(party), client }));
  function withWaits(holder: HolderOrWaiter, at: number): HolderOrWaiter {
    const waitsFor = (waits?.awaitedBy(source.protocol, holders[at]!, identified.clients[at]) ?? [])
      .filter(
        (one) =>
          (one.source !== source || one.key !== key) &&
          monitor.tenants.shows(tenant, one.source, one.key),
      )
      .map((one) => ({ protocol: one.source.protocol, name: one.source.nameOf(one.key) }));
    return { ...holder, ...bridged, ...(waitsFor.length > 0 && { waitsFor }) };
  }
  const reader = lockReaderOf(call);
  const shown = parties.map((party, at) => partyFor(reader, party, found.clients[at]));
  const named = withClients(shown.map(holderOrWaiterOf), found);
  return {
    ...lock,
    holders: named.slice(0, holders.length).map(withWaits),
    queue: named.slice(holders.length),
    waiters,
    ...(unqueued.length > 0 && { unqueued }),
    ...(blockedBy && { blockedBy }),
    ...past,
    ...missingOf(found),
  };
}
