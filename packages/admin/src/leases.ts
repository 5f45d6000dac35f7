import { ascending, type LeaseHandle, mapSliced, type Sliced, sortSliced } from '@lockstep/model';
import { type Adapter, caughtUp, type Replica } from '@lockstep/replica';
import type { StateView } from '@lockstep/state-machine';
import type { Lease, LeaseList } from './api.ts';
import { type Identify, identifyNone, missingOf, withClients } from './clients/identify.ts';
import { inSlices, wholeNumber } from './replica-calls.ts';
import { ApiError, type ApiRoute } from './route.ts';
import { sendHeaders, sendSliced } from './send.ts';
import { ownClients, type TenantCaller } from './tenants/tenant-scope.ts';

export type LeaseSource = Pick<Adapter<never>, 'name' | 'extension' | 'nameLease'>;

const IDENTIFIED_MAX = 10_000;

interface Listed {
  readonly row: Lease;
  readonly handle: LeaseHandle;
}

function* listLeases(
  state: StateView,
  adapters: readonly LeaseSource[],
  clusterMs: number,
  tenant: TenantCaller | undefined,
): Sliced<Listed[]> {
  let leases: Listed[] = [];
  for (const { name: protocol, extension, nameLease } of adapters) {
    for (const { kind } of extension.leaseKinds ?? []) {
      const ofKind = yield* mapSliced(state.eachLease(kind), (lease): Listed | undefined => {
        if (tenant?.rights().owns(lease) === false) return undefined;
        const name = nameLease ? nameLease(lease) : { id: String(lease.id), kind: 'lease' };
        const msLeft = Math.max(0, Math.round(lease.deadline - clusterMs));
        const { handle, ttlMs, keyCount: keys } = lease;
        return name && { row: { protocol, ...name, ttlMs, msLeft, keys }, handle };
      });
      leases = leases.concat(yield* sortSliced(ofKind, (a, b) => ascending(a.row.id, b.row.id)));
    }
  }
  return leases;
}

export function leaseRoute(
  replica: Replica,
  adapters: readonly LeaseSource[],
  identify: Identify = identifyNone,
): ApiRoute {
  return {
    method: 'GET',
    path: '/api/leases',
    tenants: true,
    async answer(call) {
      const protocol = call.query.get('protocol') || undefined;
      const chosen = adapters.filter(({ name }) => protocol === undefined || name === protocol);
      if (chosen.length === 0) {
        const names = adapters.map(({ name }) => name).join(', ');
        throw new ApiError(400, `there is no protocol '${protocol}'`, `use one of ${names}`);
      }
      const limit = wholeNumber('limit', call.query.get('limit'));
      const clusterMs = await caughtUp(replica);
      sendHeaders(call.response);
      const { revision } = replica.state;
      const all = await inSlices(call, listLeases(replica.state, chosen, clusterMs, call.tenant));
      const shown = all.slice(0, limit);
      const found = await identify(
        shown.slice(0, IDENTIFIED_MAX).map(({ handle }) => ({ lease: handle })),
      );
      const leases = withClients(
        shown.map(({ row }) => row),
        ownClients(call.tenant, found),
      );
      const list: LeaseList = { revision, total: all.length, leases, ...missingOf(found) };
      return sendSliced(call.response, list);
    },
  };
}
