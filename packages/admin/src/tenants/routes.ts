import { clusterAccess } from '@lockstep/listener';
import { caughtUp, memberName } from '@lockstep/replica';
import { gateOf, tenantsOf, unknownTenant } from '@lockstep/tenants';
import { type ApiCall, ApiError, type ApiRoute } from '../route.ts';
import type { AuthStatus, ClientGroup, ClientGroups, TenantDetail, TenantList } from './api.ts';
import { type ChangeOptions, errorOf, TenantChanges } from './changes.ts';
import { addSecretUse, ownSecretUse } from './secret-use.ts';
import { finite, groupClients, tenantList, tenantView } from './views.ts';

export interface TenantRouteOptions extends ChangeOptions {}

/** The routes that show and change tenants, and turn authentication on and off. */
export function tenantRoutes(options: TenantRouteOptions): ApiRoute[] {
  const { replica } = options;
  const gate = gateOf(replica, options.ports.clock);
  const changes = new TenantChanges(options);

  /** `tenant` null: the anonymous clients. */
  async function ownClients(tenant: string | null): Promise<ClientGroup[]> {
    const clients =
      tenant === null
        ? gate.anonymousClients()
        : [...replica.clients.all()].filter((one) => one.tenant === tenant);
    return groupClients(memberName(replica.state, replica.member), clients);
  }

  const askAll = options.calls?.declare('clients of a tenant', ownClients);

  async function clientsOf(tenant: string | null): Promise<ClientGroups> {
    if (askAll === undefined) return { clients: await ownClients(tenant), missing: [] };
    const { answers, missing } = await askAll(tenant);
    return { clients: answers.flat(), missing };
  }

  const ownUse = async (ids: number[]) => ownSecretUse(replica, options.ports.clock, ids);
  const askUse = options.calls?.declare('use of secrets', ownUse);

  const ownSpace = async (tenant: number) => ({
    member: memberName(replica.state, replica.member),
    usedBytes: gate.shares.subscriptions.takenBy(tenant),
    limitBytes: finite(gate.shares.subscriptions.limitOf(tenant)),
  });
  const askSpace = options.calls?.declare('space of subscriptions', ownSpace);

  async function list({ tenant }: ApiCall): Promise<TenantList> {
    await caughtUp(replica);
    if (tenant === undefined) return tenantList(replica.state);
    const own = tenantView(replica.state, tenant.rights());
    const totals = { reservedBytes: own.quotaBytes, capacityBytes: null };
    return { tenants: [own], authEnabled: gate.requiresLogin, ...totals };
  }

  async function show({ query }: ApiCall): Promise<TenantDetail> {
    const name = query.get('name') ?? '';
    await caughtUp(replica);
    const tenant = tenantsOf(replica.state).named(name);
    if (tenant === undefined) throw errorOf(unknownTenant(name));
    const view = tenantView(replica.state, tenant);
    const ids = view.secrets.map(({ id }) => id);
    const [{ clients, missing }, use, space] = await Promise.all([
      clientsOf(name),
      askUse?.(ids),
      askSpace?.(tenant.id),
    ]);
    const silent = [...missing, ...(use?.missing ?? [])];
    return {
      ...view,
      clients,
      missing: [...new Map(silent.map((one) => [one.member, one])).values()],
      subscriptions: space?.answers ?? [await ownSpace(tenant.id)],
      secretUse: use?.answers.reduce(addSecretUse) ?? (await ownUse(ids)),
    };
  }

  async function authStatus(): Promise<AuthStatus> {
    await caughtUp(replica);
    const tenants = tenantsOf(replica.state).size;
    const trustsLoopback = !clusterAccess().namesAdministrators;
    return { enabled: gate.requiresLogin, tenants, trustsLoopback, ...(await clientsOf(null)) };
  }

  async function setAuth(call: ApiCall): Promise<AuthStatus> {
    const { action } = call.body;
    if (action !== 'enable' && action !== 'disable') {
      throw new ApiError(400, 'the request needs the action enable or disable');
    }
    const before = await authStatus();
    const changed = await changes.setAuth(call, action);
    return { ...before, enabled: action === 'enable', changed };
  }

  return [
    { method: 'GET', path: '/api/tenants', tenants: true, answer: list },
    { method: 'GET', path: '/api/tenant', answer: show },
    { method: 'POST', path: '/api/tenants', answer: (call) => changes.change(call) },
    { method: 'GET', path: '/api/auth', answer: authStatus },
    { method: 'POST', path: '/api/auth', answer: setAuth },
  ];
}
