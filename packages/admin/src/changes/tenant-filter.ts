import { BEGINNING, type Span } from '@lockstep/journal';
import type { KeyStore } from '@lockstep/replica';
import type { StateReader } from '@lockstep/state-machine';
import { TENANTS, tenantsOf } from '@lockstep/tenants';
import { mayUseKey } from '../tenants/tenant-scope.ts';
import type { Change } from './question.ts';

/**
 * A tenant sees a change only if it may read the key now, and could read it then. That is certain
 * if it owned the key, or if the change is newer than the tenant's present record.
 */
export class TenantFilter {
  /** Ends at the newest change that was hidden because of its age. */
  gaps: readonly Span[] = [];
  readonly #state: StateReader;
  readonly #store: KeyStore;
  readonly #tenant: number | undefined;

  /** Without a tenant, it shows everything. */
  constructor(state: StateReader, store: KeyStore, tenant: number | undefined) {
    this.#state = state;
    this.#store = store;
    this.#tenant = tenant;
  }

  shows(change: Pick<Change, 'kind' | 'key' | 'revision' | 'at' | 'tenant'>): boolean {
    if (this.#tenant === undefined) return true;
    const { kind, key, revision, at, tenant: owner } = change;
    const rights = tenantsOf(this.#state).byId(this.#tenant);
    if (!rights || (kind !== 'bulk' && !mayUseKey(rights, 'read', this.#store, key))) return false;
    if (owner === rights.id || revision > this.#state.get(TENANTS, rights.name)!.modRevision)
      return true;
    if (revision > (this.gaps[0]?.until.revision ?? 0))
      this.gaps = [{ from: BEGINNING, until: { revision, at }, reason: 'foreign' }];
    return false;
  }
}
