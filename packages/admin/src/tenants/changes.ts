import { certificateNameOf, clusterAccess, isAdministratorSocket } from '@lockstep/listener';
import { type Clock, LockstepError, printable, type Random } from '@lockstep/model';
import { caughtUp, type Replica, submitted } from '@lockstep/replica';
import {
  belowUse,
  type Credential,
  credentialOfSecret,
  encodeAuth,
  encodeChange,
  encodeRemove,
  gateOf,
  newSecret,
  planChange,
  Refusal,
  recount,
  type Tenant,
  type TenantChange,
  tenantsOf,
  unknownTenant,
} from '@lockstep/tenants';
import { type AdministrativeAct, reasonOf } from '../audit.ts';
import type { MemberCalls } from '../clients/member-calls.ts';
import { isTrustedUnnamed, NAME_ADMINISTRATORS, offerLocalLogin } from '../guard.ts';
import { inSlices } from '../replica-calls.ts';
import { type ApiCall, ApiError } from '../route.ts';
import type { TenantReply } from './api.ts';
import { changeOf, describeRequest, headOf } from './request.ts';
import { tenantView } from './views.ts';

export interface ChangeOptions {
  readonly replica: Replica;
  /** Without it, only this member's clients are known. */
  readonly calls?: MemberCalls | undefined;
  readonly ports: { readonly clock: Clock; readonly random: Random };
  /** The served protocols whose adapters do not enforce tenants. */
  unconfined(): readonly string[];
  /** Whether clients can present certificates. Defaults to true. */
  verifiesCertificates?(): boolean;
  /** The flag that gives a certificate name rights over the whole cluster, if any. */
  flagNaming?(certificate: string): string | undefined;
}

const STATUS = { invalid: 400, unknown: 404, conflict: 409, busy: 423 } as const;
const ACTS = {
  add: 'add tenant',
  set: 'change tenant',
  remove: 'remove tenant',
  'add-secret': 'add a secret to tenant',
  'revoke-secret': 'revoke a secret of tenant',
} as const;

const COUNT_POLL_MS = 10;
/** After this long, a request is answered although a count still runs. */
const COUNT_WAIT_MS = 3000;

export const errorOf = ({ kind, message, hint }: Refusal): ApiError =>
  new ApiError(STATUS[kind], message, hint);

/** Validates, proposes and audits the changes of tenants and of authentication. */
export class TenantChanges {
  readonly #options: ChangeOptions;
  readonly #replica: Replica;
  readonly #usersOf: (database: number) => Promise<string[]>;

  constructor(options: ChangeOptions) {
    this.#options = options;
    this.#replica = options.replica;
    const ownUsers = async (database: number): Promise<string[]> => {
      const clients = [...options.replica.clients.all()];
      const there = clients.filter(({ connection }) => connection.database?.() === database);
      return [...new Set(there.flatMap(({ tenant }) => tenant ?? []))];
    };
    const askAll = options.calls?.declare('tenants in a database', ownUsers);
    this.#usersOf = askAll ? async (database) => (await askAll(database)).answers.flat() : ownUsers;
  }

  async change(call: ApiCall): Promise<TenantReply> {
    const { action, name } = headOf(call.body);
    await this.#prepare(action === 'add');
    const authEnabled = tenantsOf(this.#replica.state).requiresLogin;
    const act = { action: ACTS[action], subject: describeRequest(call.body) };
    if (action === 'remove') {
      const tenant = tenantsOf(this.#replica.state).named(name);
      if (tenant === undefined) throw errorOf(unknownTenant(name));
      this.#checkRemoval(tenant.record.credentials);
      const last = tenantView(this.#replica.state, tenant);
      await this.#apply(call, act, encodeRemove(name));
      return { ...last, authEnabled };
    }
    const asked = changeOf(this.#replica.state, call.body);
    this.#checkCertificates(call);
    const getsSecret = action === 'add' || action === 'add-secret';
    const secret = getsSecret ? newSecret(this.#options.ports.random) : undefined;
    const secrets = secret === undefined ? [] : [credentialOfSecret(secret)];
    const change = { ...asked, addCredentials: [...asked.addCredentials!, ...secrets] };
    await this.#review(call, change);
    const tenant = await this.#apply<Tenant>(call, act, encodeChange(change));
    await this.#counted();
    const { state, member } = this.#replica;
    const addresses = state.members().find(({ id }) => id === member)?.addresses ?? {};
    const asksCertificate = this.#options.verifiesCertificates?.() ?? true;
    return {
      ...tenantView(state, tenant),
      authEnabled,
      ...(secret !== undefined && { secret, secretId: tenant.record.credentials.at(-1)!.number }),
      ...(action === 'add' && { addresses, asksCertificate }),
    };
  }

  /** Resolves to whether anything changed. */
  async setAuth(call: ApiCall, action: 'enable' | 'disable'): Promise<boolean> {
    await this.#prepare(action === 'enable');
    if (action === 'enable' && isTrustedUnnamed(call.request)) {
      offerLocalLogin(call.response);
      const why =
        'this would lock you out: afterwards, a local connection or an ordinary client ' +
        'certificate no longer makes an administrator';
      throw new ApiError(409, why, NAME_ADMINISTRATORS);
    }
    return this.#apply(
      call,
      { action: `${action} authentication`, subject: '' },
      encodeAuth(action),
    );
  }

  /** Such a certificate would lose its rights, and get them back when the tenant is removed. */
  #checkCertificates({ body, request }: ApiCall): void {
    const administers = isAdministratorSocket(request.socket) || isTrustedUnnamed(request);
    const own = administers ? certificateNameOf(request.socket) : undefined;
    for (const name of (body.addCertificates ?? []) as readonly string[]) {
      const flag = this.#options.flagNaming?.(name);
      if (flag === undefined && name !== own) continue;
      const role = flag === undefined ? 'is the one that you administer with' : `is in ${flag}`;
      throw new ApiError(
        409,
        `the certificate '${printable(name)}' ${role}, and would lose those rights as a tenant's`,
        'give the tenant a certificate with another name',
      );
    }
  }

  /** Refuses to turn a tenant's certificate into an administrator's. */
  #checkRemoval(removed: readonly Credential[]): void {
    const { ports, verifiesCertificates } = this.#options;
    if (!removed.some(({ kind }) => kind === 'certificate')) return;
    const { requiresLogin } = gateOf(this.#replica, ports.clock);
    const { namesAdministrators } = clusterAccess();
    if (requiresLogin || namesAdministrators || verifiesCertificates?.() === false) return;
    throw new ApiError(
      409,
      "the removed certificates could then administer the cluster, like all that are no tenant's",
      'first run `lockstep auth enable`, or start the members with --admin-token-file',
    );
  }

  async #prepare(needsEnforcement: boolean): Promise<void> {
    await caughtUp(this.#replica);
    if (this.#replica.state.tenants === undefined)
      throw new ApiError(409, 'no adapter of this member supports tenants');
    const open = needsEnforcement ? this.#options.unconfined() : [];
    if (open.length === 0) return;
    throw new ApiError(
      409,
      `clients of ${open.join(', ')} would reach all data, because tenants are not enforced there`,
      'close their ports on every member, as with --listen-NAME none',
    );
  }

  /** A database that is used only for locks is empty most of the time. */
  async #checkUnused(database: number): Promise<void> {
    const [user] = await this.#usersOf(database);
    if (user === undefined) return;
    throw new ApiError(
      409,
      `clients of tenant ${user} have selected Redis database ${database}, and would be refused`,
      'choose another database, or move those clients first',
    );
  }

  /** Apply checks everything again, apart from the use under new prefixes, which needs a scan. */
  async #review(call: ApiCall, change: TenantChange): Promise<void> {
    const planned = planChange(this.#replica.state, change);
    if (planned instanceof Refusal) throw errorOf(planned);
    if (change.database !== undefined) await this.#checkUnused(change.database.number);
    const former = tenantsOf(this.#replica.state).named(change.name);
    const had = former?.record.credentials ?? [];
    this.#checkRemoval(had.filter(({ number }) => change.removeCredentials?.includes(number)));
    const gainsNames = change.addPrefixes?.some(({ isReadOnly }) => !isReadOnly) === true;
    const isUnchecked = gainsNames || planned.quotaBytes !== former?.quotaBytes;
    if (planned.quotaBytes === 0 || !isUnchecked) return;
    if (planned.prefixVersion === former?.prefixVersion) return;
    const { bytes } = await inSlices(call, recount(this.#replica.state, planned));
    if (bytes > planned.quotaBytes) throw errorOf(belowUse(planned, bytes));
  }

  async #apply<R>(
    call: ApiCall,
    act: Pick<AdministrativeAct, 'action' | 'subject'>,
    command: Uint8Array,
  ): Promise<R> {
    const reason = reasonOf(call.body.reason);
    const outcome = await submitted(this.#replica, command).catch((error: unknown) => {
      const isUnknown = error instanceof LockstepError && error.outcome === 'unknown';
      if (isUnknown) call.audit({ ...act, reason, outcome: 'unknown' });
      throw error;
    });
    if (outcome.kind === 'void') {
      const why = outcome.reason === 'no-space' ? 'the store is full' : outcome.cause;
      throw new ApiError(409, `not applied: ${why ?? outcome.reason}`);
    }
    if (outcome.result instanceof Refusal) throw errorOf(outcome.result);
    if (outcome.result !== false) call.audit({ ...act, reason });
    return outcome.result as R;
  }

  async #counted(): Promise<void> {
    const { clock } = this.#options.ports;
    const untilMs = clock.monotonicMs() + COUNT_WAIT_MS;
    while (this.#replica.state.tenants!.isCounting && clock.monotonicMs() < untilMs) {
      await new Promise<void>((resolve) => clock.setTimer(COUNT_POLL_MS, resolve));
    }
  }
}
