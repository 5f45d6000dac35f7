import { type ByteString, printable, SINCE } from '@lockstep/model';
import type {
  AnyKeyspace,
  Lease,
  Location,
  NamedRecords,
  NameSpace,
  TenantId,
  TenantRights,
  Use,
} from '@lockstep/state-machine';
import { unquotedHint } from './legacy.ts';
import type { Prefix, TenantRecord } from './record.ts';

const NONE: readonly ByteString[] = [];
/** Clients' names are cut to this length in messages. */
const SHOWN_BYTES_MAX = 100;

const stemOf = (space: NameSpace, name: ByteString): ByteString =>
  space.stemOf === undefined ? name : space.stemOf(name);

/** The text that is compared with prefixes. */
export const comparedName = (space: NameSpace, name: ByteString): ByteString =>
  space.isTree ? `${name}/` : stemOf(space, name);

const rulesOf = ({ tenants }: AnyKeyspace): NamedRecords | undefined =>
  tenants === 'shared' ? undefined : tenants;

interface DatabaseOwners {
  ownerOfDatabase(database: number): TenantId | undefined;
}

/** One tenant's rights. It is immutable: a change of the tenant makes a new one. */
export class Tenant implements TenantRights {
  readonly name: string;
  readonly record: TenantRecord;
  readonly id: TenantId;
  readonly quotaBytes: number;
  readonly leasesMax: number;
  readonly prefixVersion: number;
  readonly database: number | undefined;
  readonly #owners: DatabaseOwners | undefined;
  readonly #readable: ReadonlyMap<string, readonly ByteString[]>;
  readonly #writable: ReadonlyMap<string, readonly ByteString[]>;

  constructor(name: string, record: TenantRecord, owners?: DatabaseOwners) {
    this.name = name;
    this.record = record;
    this.id = record.id;
    this.quotaBytes = record.quotaBytes;
    this.leasesMax = record.leasesMax;
    this.prefixVersion = record.prefixVersion;
    this.database = record.database;
    this.#owners = owners;
    this.#readable = outermost(record.prefixes);
    this.#writable = outermost(record.prefixes.filter(({ isReadOnly }) => !isReadOnly));
  }

  /** Sorted, and none begins with another. */
  prefixes(use: Use, space: NameSpace): readonly ByteString[] {
    return (use === 'read' ? this.#readable : this.#writable).get(space.name) ?? NONE;
  }

  #prefixOf(use: Use, space: NameSpace, text: ByteString): ByteString | undefined {
    for (const prefix of this.prefixes(use, space)) if (text.startsWith(prefix)) return prefix;
    return undefined;
  }

  /** A tenant with a database uses only that one. The others use those that have no owner. */
  uses(database: number): boolean {
    if (this.database !== undefined) return database === this.database;
    return this.#owners?.ownerOfDatabase(database) === undefined;
  }

  /** Its right to all names of a database. Undefined if its prefixes decide. */
  #mayAllIn(database: number | undefined): boolean | undefined {
    if (database === undefined) return undefined;
    if (database === this.database) return true;
    return this.uses(database) ? undefined : false;
  }

  /**
   * The one check. `name` is a key, path or channel as the client wrote it. A Redis key needs its
   * `database`.
   */
  may(use: Use, space: NameSpace, name: ByteString, database?: number): boolean {
    return (
      this.#mayAllIn(database) ??
      this.#prefixOf(use, space, comparedName(space, name)) !== undefined
    );
  }

  /** Every name that begins with `prefix`. */
  mayUnder(use: Use, space: NameSpace, prefix: ByteString): boolean {
    return this.#prefixOf(use, space, stemOf(space, prefix)) !== undefined;
  }

  /** Every name with from ≤ name < to. `to` undefined: to the end. */
  mayRange(use: Use, space: NameSpace, from: ByteString, to: ByteString | undefined): boolean {
    const prefix = this.#prefixOf(use, space, from);
    if (prefix === undefined) return false;
    const end = endOf(prefix);
    return end === undefined || (to !== undefined && to <= end);
  }

  /** A stored record, by its key. False for a keyspace whose records have no names. */
  mayRecord(use: Use, keyspace: AnyKeyspace, key: ByteString): boolean {
    const rules = rulesOf(keyspace);
    return (
      rules !== undefined && this.may(use, rules.space, rules.nameOf?.(key) ?? key, rules.database)
    );
  }

  /** The lock at a location, as bridges and lock inspectors name it. */
  mayAt(use: Use, keyspace: AnyKeyspace, location: ByteString): boolean {
    const rules = rulesOf(keyspace);
    return (
      rules !== undefined &&
      this.may(use, rules.space, rules.nameAt?.(location) ?? location, rules.database)
    );
  }

  owns(lease: Lease | undefined): boolean {
    return this.id !== 0 && lease?.tenant === this.id;
  }

  /** Whether it owns some of the locks at these locations, but not all. */
  ownsPartOf(locations: readonly Location[]): boolean {
    const shares = new Set(locations.map((one) => this.#shareOf(one)));
    return shares.has('some') || shares.size > 1;
  }

  #shareOf({ keyspace, location, isPattern }: Location): 'all' | 'some' | 'none' {
    if (!isPattern) return this.mayAt('write', keyspace, location) ? 'all' : 'none';
    const { space, database } = rulesOf(keyspace) ?? {};
    const mayAll = this.#mayAllIn(database);
    if (space === undefined || mayAll === false) return 'none';
    if (mayAll || this.mayUnder('write', space, location)) return 'all';
    const stem = stemOf(space, location);
    // `lo*` includes `lock:NAME` for every name.
    const reachesAll = space.stemOf !== undefined && space.faultOf?.(stem) !== undefined;
    const isReached = (prefix: ByteString): boolean => reachesAll || prefix.startsWith(stem);
    return this.prefixes('write', space).some(isReached) ? 'some' : 'none';
  }

  /**
   * For an error message: why a name is refused, and how to allow it. It has one line. A script can
   * store the text, so apply must pass its feature level.
   */
  refusal(space: NameSpace, name: ByteString, featureLevel = SINCE.literalNames): ByteString {
    const shown = (text: ByteString): ByteString => asAscii(text.slice(0, SHOWN_BYTES_MAX));
    if (this.database !== undefined && space.lastDatabase !== undefined) {
      return `tenant ${this.name} has its keys in ${space.name}/${this.database}`;
    }
    if (this.may('read', space, name)) return `tenant ${this.name} may only read '${shown(name)}'`;
    const refused = `tenant ${this.name} does not own '${shown(name)}'`;
    if (featureLevel < SINCE.reservedNames)
      return refused + unquotedHint(this.name, space.name, firstSegment(space, name));
    const prefix = prefixToAdd(space, name);
    if (prefix === undefined) return refused;
    const escaped = prefix.replace(/[^\w:/.-]/g, asEscape);
    const flag = `${space.name}=${escaped === prefix ? prefix : `'${escaped}'`}`;
    const how = escaped !== prefix && featureLevel >= SINCE.literalNames ? ' --escaped' : '';
    const command = `lockstep tenant set ${this.name} --add-prefix ${flag}${how}`;
    return `${refused}; an administrator can run: ${command}`;
  }
}

const asEscape = (byte: ByteString): string =>
  `\\x${byte.charCodeAt(0).toString(16).padStart(2, '0')}`;

const asAscii = (text: ByteString): ByteString => printable(text.replace(/[\x80-\xff]/g, asEscape));

/** The first segment of a name, if a tenant can be given it. */
export function prefixToAdd(space: NameSpace, name: ByteString): ByteString | undefined {
  const prefix = firstSegment(space, name);
  return prefix === undefined || space.isReserved?.(prefix) ? undefined : prefix;
}

function firstSegment(space: NameSpace, name: ByteString): ByteString | undefined {
  const compared = comparedName(space, name).slice(0, SHOWN_BYTES_MAX);
  const prefix = (space.isTree ? /^\/[^/]+\// : /^\/?[^/:]+[/:]?/).exec(compared)?.[0];
  return prefix === undefined || space.faultOf?.(prefix) !== undefined ? undefined : prefix;
}

/** The first name after all that begin with the prefix. Undefined if there is none. */
function endOf(prefix: ByteString): ByteString | undefined {
  let last = prefix.length - 1;
  while (last >= 0 && prefix.charCodeAt(last) === 0xff) last--;
  if (last < 0) return undefined;
  return prefix.slice(0, last) + String.fromCharCode(prefix.charCodeAt(last) + 1);
}

function outermost(prefixes: readonly Prefix[]): Map<string, ByteString[]> {
  const bySpace = new Map<string, ByteString[]>();
  for (const { space, prefix } of prefixes.toSorted((a, b) => (a.prefix < b.prefix ? -1 : 1))) {
    const kept = bySpace.get(space) ?? [];
    if (kept.length === 0 || !prefix.startsWith(kept.at(-1)!)) kept.push(prefix);
    bySpace.set(space, kept);
  }
  return bySpace;
}

/** The holder of a revoked credential. Its id is 0, and it may do nothing. */
export const NOBODY = new Tenant('(revoked)', {
  kind: 'tenant',
  id: 0,
  prefixVersion: 0,
  quotaBytes: 0,
  leasesMax: 0,
  connectionsMax: 0,
  watchesMax: 0,
  prefixes: [],
  credentials: [],
});
