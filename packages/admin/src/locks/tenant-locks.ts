import type { ByteString } from '@lockstep/model';
import { keyText, type Replica } from '@lockstep/replica';
import type { BoundPlace, Use } from '@lockstep/state-machine';
import { type Tenant, tenantsOf } from '@lockstep/tenants';
import { chrootOf, type TenantCaller } from '../tenants/tenant-scope.ts';
import type { LockPlaces } from './lock-places.ts';
import type { LockSource } from './lock-source.ts';

/** Which locks a tenant owns or sees, and how its clients spell their names. */
export class TenantLocks {
  readonly #replica: Replica;
  readonly #places: LockPlaces;

  constructor(replica: Replica, places: LockPlaces) {
    this.#replica = replica;
    this.#places = places;
  }

  /** A tenant sees no lock of an adapter that does not say where its locks are. */
  shows(
    tenant: TenantCaller | undefined,
    source: LockSource,
    key: ByteString,
    use: Use = 'read',
  ): boolean {
    if (tenant === undefined) return true;
    const places = this.#places.of(source, key);
    const mayUse = ({ keyspace: id, location }: BoundPlace): boolean => {
      const keyspace = this.#places.keyspaceWith(id);
      return keyspace !== undefined && tenant.rights().mayAt(use, keyspace, location);
    };
    return places.length > 0 && places.every(mayUse);
  }

  /**
   * The key of the lock that a caller names. A tenant may leave out its database or chroot, as its
   * clients do. A name that listings would show to that tenant takes precedence.
   */
  keyFor(tenant: TenantCaller | undefined, source: LockSource, name: string): ByteString {
    const listed = source.keyOf(name);
    const home = this.homeOf(tenant, source);
    if (home === undefined || this.shows(tenant, source, listed)) return listed;
    const own = source.keyOf(home + name);
    return this.shows(tenant, source, own) ? own : listed;
  }

  /** Whether a listed name begins with a prefix, in either spelling. */
  hasPrefix(
    tenant: TenantCaller | undefined,
    source: LockSource,
    name: string,
    prefix: string,
  ): boolean {
    return name.startsWith(prefix) || !!this.ownName(tenant, source, name)?.startsWith(prefix);
  }

  /** A listed name as the tenant's clients spell it, if that differs. */
  ownName(tenant: TenantCaller | undefined, source: LockSource, name: string): string | undefined {
    const home = this.homeOf(tenant, source);
    return home !== undefined && name.startsWith(home) ? name.slice(home.length) : undefined;
  }

  /** What listings put before the names that a tenant's clients use. */
  homeOf(tenant: TenantCaller | undefined, source: LockSource): string | undefined {
    const rule = this.#places.firstKeyspaceOf(source)?.tenants;
    if (tenant === undefined || typeof rule !== 'object') return undefined;
    const rights = tenant.rights();
    if (rule.space.lastDatabase && rights.database) return `${rights.database}:`;
    const chroot = chrootOf(rights, rule.space);
    return chroot && keyText(chroot);
  }

  /** The tenant that owns the lock's name now. */
  tenantOf(source: LockSource, key: ByteString): Tenant | undefined {
    const tenants = tenantsOf(this.#replica.state);
    if (tenants.size === 0) return undefined;
    const [place] = this.#places.of(source, key);
    const rules = place && this.#places.keyspaceWith(place.keyspace)?.tenants;
    if (place === undefined || typeof rules !== 'object') return undefined;
    const name = rules.nameAt?.(place.location) ?? place.location;
    return tenants.byId(tenants.ownerOf(rules.space, name, rules.database));
  }
}
