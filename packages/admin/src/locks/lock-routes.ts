import { mapSliced, type Sliced } from '@lockstep/model';
import { caughtUp } from '@lockstep/replica';
import type { Lock, LockDetail, LockList } from '../api.ts';
import { missingOf, wantedOf, withClients } from '../clients/identify.ts';
import { lockEvents } from '../history/lock-events.ts';
import { OneAtATime } from '../one-at-a-time.ts';
import { inSlices } from '../replica-calls.ts';
import { type ApiCall, ApiError, type ApiRoute } from '../route.ts';
import { sendHeaders, sendSliced } from '../send.ts';
import { ownClients } from '../tenants/tenant-scope.ts';
import { withHolderClients } from './holder-clients.ts';
import type { LockMonitor } from './lock-monitor.ts';
import { filterOf, type LockFilter, requireSource } from './lock-query.ts';
import { holderOrWaiterOf, WAITERS_SHOWN } from './lock-source.ts';
import { unlock } from './unlock.ts';

export function lockRoutes(monitor: LockMonitor): ApiRoute[] {
  const listings = new OneAtATime();
  const list = async (call: ApiCall): Promise<undefined> => {
    const filter = filterOf(call);
    const clusterMs = await caughtUp(monitor.replica);
    sendHeaders(call.response);
    return listings.run(call.tenant, async () => {
      await monitor.loaded();
      if (call.response.destroyed) return undefined;
      const listed = await inSlices(call, listOf(monitor, filter, clusterMs));
      const hasClients = call.query.get('clients') === '1';
      const named =
        hasClients &&
        (await withHolderClients(
          monitor,
          listed.locks,
          call.tenant,
          Math.max(clusterMs, monitor.replica.state.time),
        ));
      return sendSliced(call.response, { ...listed, ...named });
    });
  };
  return [
    { method: 'GET', path: '/api/locks', tenants: true, answer: list },
    { method: 'GET', path: '/api/lock', tenants: true, answer: (call) => detail(monitor, call) },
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
    yield* monitor.find(prefix, all, undefined, tenant),
    ({ source, key }) => source.lock(key, Math.max(clusterMs, replica.state.time), all),
  );
  return { revision, locks };
}

async function detail(monitor: LockMonitor, { query, tenant }: ApiCall): Promise<LockDetail> {
  const source = requireSource(monitor, query.get('protocol'));
  const name = query.get('name');
  if (name === null) throw new ApiError(400, 'name is missing', 'add &name=NAME to the URL');
  const clusterMs = await caughtUp(monitor.replica);
  await monitor.loaded();
  const key = monitor.keyFor(tenant, source, name);
  const lock = { protocol: source.protocol, name, revision: monitor.replica.state.revision };
  // To a tenant, the locks of others look as if they had never been held.
  const isShown = !source.isHidden(key) && monitor.shows(tenant, source, key);
  if (!isShown) return { ...lock, holders: [], queue: [], waiters: 0, history: [] };
  const [holders, queue] = monitor.parties(source, key, clusterMs, WAITERS_SHOWN);
  const parties = [...holders, ...queue];
  const { waiters = 0, blockedBy } = source.lock(key, clusterMs, true) ?? {};
  const history = await lockEvents(monitor, source, key, tenant);
  const found = ownClients(
    tenant,
    await monitor.identify(parties.map((one) => wantedOf(source.protocol, key, one))),
  );
  const named = withClients(parties.map(holderOrWaiterOf), found);
  return {
    ...lock,
    holders: named.slice(0, holders.length),
    queue: named.slice(holders.length),
    waiters,
    ...(blockedBy && { blockedBy }),
    history,
    ...missingOf(found),
  };
}
