import type { ByteString, Index, LeaseHandle, Sliced } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import type {
  AnyKeyspace,
  Extension,
  NamedRecords,
  NameSpace,
  StateReader,
  Tenancy,
  TenantId,
  TenantRights,
  TenantState,
  TenantUsage,
  Transaction,
  Usage,
} from '../contract.ts';
import { TENANTS_SHARE } from '../contract.ts';
import type { SystemRow } from '../records/checkpoint-rows.ts';
import type { KeyspaceTable } from '../records/keyspace.ts';
import { Slot } from '../records/slot.ts';
import { LeaseRow } from '../store/lease-table.ts';
import type { StoreReader } from '../store/state-reader.ts';
import type { Store } from '../store/store.ts';
import { isTight } from '../store/tight-space.ts';
import { RecordChange } from '../transaction/record-change.ts';
import type { MachineTransaction } from '../transaction/transaction.ts';
import { Account, type Pool } from './account.ts';
import {
  namedRecordsOf,
  nameOfKey,
  nameOfRow,
  ownableCount,
  ownableItems,
  recordCharge,
  rowCharge,
} from './charges.ts';

/** A count visits this many items in each entry, which takes a few milliseconds. */
const ITEMS_PER_ENTRY = 10_000;
/** A store this small is counted within the transaction that changes the prefixes. */
const ITEMS_AT_ONCE = 1000;
const ITEMS_PER_SLICE = 256;
/** Of several tenants without a quota, each may take this much of what the others leave. */
const POOL_SHARE = 0.9;
/** A tenant that has rewritten less than this is not the cause of an early compaction. */
const HISTORY_SHARE_NOTED = 0.05;

/** What a slot's present record costs beyond its own memory. */
export function extraCharge(
  rule: NamedRecords,
  reader: StateReader,
  { key, record }: Slot,
): number {
  if (record === undefined) return 0;
  const deposit = reader.featureLevel >= SINCE.tenantShares ? rule.depositBytes?.(key, record) : 0;
  return (rule.extraBytes?.(reader, record) ?? 0) + (deposit ?? 0);
}

/**
 * Keeps each tenant's usage equal to a recount. Members visit the store in different orders, so
 * apply may read a tenant's usage only after the entry that ends its count.
 */
export class Ledger implements TenantState {
  readonly spaces: readonly NameSpace[];
  readonly fenceSpace: NameSpace | undefined;
  readonly #reader: StoreReader;
  readonly #store: Store;
  readonly #tenants: KeyspaceTable;
  readonly #extensions: readonly Extension[];
  readonly #pool: Pool = { bytes: 0 };
  #accounts = new Map<TenantId, Account>();
  #version = 0;
  /** The number of tenants without a quota. */
  #sharers = 0;
  #hasDeposits = false;
  /** The items that the present count has yet to visit. */
  #uncounted: Iterator<Slot | SystemRow> | undefined;

  constructor(reader: StoreReader, tenants: KeyspaceTable, extensions: readonly Extension[]) {
    this.#extensions = extensions;
    this.#reader = reader;
    this.#store = reader.store;
    this.#tenants = tenants;
    const spaces = this.#store.tables.flatMap((one) => namedRecordsOf(one.definition)?.space ?? []);
    this.spaces = [...new Set(spaces)].sort((a, b) => (a.name < b.name ? -1 : 1));
    this.fenceSpace = this.spaces.find((space) => space.nameOfFence !== undefined);
  }

  get directory(): Tenancy {
    return this.#tenants.index as unknown as Tenancy;
  }

  /** False in a cluster that has never had a tenant. */
  get isActive(): boolean {
    return this.#tenants.generation.slots.size !== 0;
  }

  get capacityBytes(): number {
    const { quotaBytes, memoryLimitBytes } = this.#store;
    return Math.floor(TENANTS_SHARE * Math.min(quotaBytes, memoryLimitBytes || quotaBytes));
  }

  /** The space that no quota reserves and no tenant uses. Apply must not read it. */
  get unclaimedBytes(): number {
    return Math.max(0, this.capacityBytes - this.directory.reservedBytes - this.#pool.bytes);
  }

  get isTight(): boolean {
    return isTight(this.#store);
  }

  get isCounting(): boolean {
    return this.directory.count.endsAt > this.#store.meta.appliedIndex;
  }

  get countEntries(): number {
    const count = ownableCount(this.#store);
    return count <= ITEMS_AT_ONCE ? 0 : Math.ceil(count / ITEMS_PER_ENTRY);
  }

  keyspaceOf(id: number): AnyKeyspace | undefined {
    return this.#store.tableById(id)?.definition;
  }

  prefixAdded(tx: Transaction, space: string, prefix: ByteString): void {
    for (const extension of this.#extensions) extension.prefixAdded?.(tx, space, prefix);
  }

  giveLease(transaction: Transaction, handle: LeaseHandle, tenant: TenantId): void {
    const [tx, lease] = [transaction as MachineTransaction, this.#store.leases.get(handle)];
    if (lease?.tenant !== 0) return;
    lease.tenant = tenant;
    tx.touchRow(lease);
    tx.undoWith(() => {
      lease.tenant = 0;
    });
  }

  *ownersIn(database: number): Iterable<TenantId> {
    const { tables, queues, fences } = this.#store;
    for (const { definition, generation } of tables) {
      const rule = namedRecordsOf(definition);
      if (rule?.database !== database) continue;
      for (const { key, record } of generation.slots.values()) {
        if (record !== undefined) yield this.#ownerOfKey(rule, key);
      }
    }
    for (const row of [...queues.byId.values(), ...fences.all()]) {
      const named = nameOfRow(row, this.fenceSpace);
      if (named?.database !== database) continue;
      yield this.directory.ownerOf(named.space, named.name, database);
    }
  }

  #ownerOfKey(rule: NamedRecords, key: ByteString): TenantId {
    return this.directory.ownerOf(rule.space, nameOfKey(rule, key), rule.database);
  }

  /** Undefined while the tenant is being counted. */
  settledAccountOf(tenant: TenantId): Account | undefined {
    const isCounting = this.directory.count.tenant === tenant && this.isCounting;
    return isCounting ? undefined : this.#accounts.get(tenant);
  }

  /** The limit for new data. */
  limitOf(tenant: Pick<TenantRights, 'quotaBytes'>, account: Account): number {
    const space = this.spaceOf(tenant, account);
    const isShared =
      tenant.quotaBytes === 0 &&
      this.#sharers > 1 &&
      this.#store.meta.featureLevel >= SINCE.tenantShares;
    return isShared ? Math.floor(POOL_SHARE * space) : space;
  }

  /** Call it after an early compaction. Notes which tenant has caused most of it. */
  compactedEarly(): void {
    const accounts = [...this.#accounts.values()].sort((a, b) => b.historyBytes - a.historyBytes);
    const isCause = (accounts[0]?.historyBytes ?? 0) > HISTORY_SHARE_NOTED * this.capacityBytes;
    if (isCause) accounts[0]!.pressures.set('history', this.#reader.wall);
    for (const account of accounts) account.historyBytes /= 2;
  }

  /** Its quota, or the shared space that the others leave. */
  spaceOf({ quotaBytes }: Pick<TenantRights, 'quotaBytes'>, account: Account): number {
    if (quotaBytes !== 0) return quotaBytes;
    // An unfinished count differs between members, so it is left out.
    const counting = this.isCounting ? this.#accounts.get(this.directory.count.tenant) : undefined;
    const unsettled = counting?.pool === undefined || counting === account ? 0 : counting.bytes;
    const others = this.#pool.bytes - unsettled - account.bytes;
    return Math.max(0, this.capacityBytes - this.directory.reservedBytes - others);
  }

  usageOf(id: TenantId): TenantUsage | undefined {
    const [account, tenant] = [this.#accounts.get(id), this.directory.byId(id)];
    if (account === undefined || tenant === undefined) return undefined;
    const { bytes, leases } = account;
    const isCounting = this.settledAccountOf(id) === undefined;
    return { bytes, leases, limitBytes: this.limitOf(tenant, account), isCounting };
  }

  *measure(tenant: TenantRights): Sliced<Usage> {
    let [bytes, leases, visited] = [0, 0, 0];
    for (const item of ownableItems(this.#store)) {
      if (item instanceof Slot) {
        const { definition } = item.generation.table;
        if (tenant.mayRecord('write', definition, item.key)) {
          bytes += recordCharge(definition, item.key, item.record);
          bytes += extraCharge(namedRecordsOf(definition)!, this.#reader, item);
        }
      } else if (item instanceof LeaseRow) {
        const isOwn = item.tenant !== 0 && item.tenant === tenant.id;
        if (isOwn) [bytes, leases] = [bytes + rowCharge(item), leases + 1];
      } else {
        const named = nameOfRow(item, this.fenceSpace);
        if (named && tenant.may('write', named.space, named.name, named.database))
          bytes += rowCharge(item);
      }
      if (++visited % ITEMS_PER_SLICE === 0) yield;
    }
    return { bytes, leases };
  }

  /** Call it for each transaction, just before its commit. */
  record(tx: MachineTransaction): void {
    this.#followLevel();
    const hasNewAccount = this.directory.version !== this.#version && this.#followTenants();
    for (const event of tx.events) {
      if (event instanceof RecordChange) this.#recordChange(event);
      else if (event.kind === 'clear' && namedRecordsOf(event.keyspace) !== undefined) {
        for (const account of this.#accounts.values()) account.forgetCleared();
      }
    }
    for (const row of tx.rows) this.#accountOfRow(row)?.chargeRow(row);
    if (hasNewAccount && !this.isCounting) this.#count(Number.POSITIVE_INFINITY);
  }

  /** Call it at the end of each entry, before the applied index changes. */
  finishEntry(index: Index): void {
    if (this.#uncounted === undefined) return;
    const isLast = index >= this.directory.count.endsAt;
    this.#count(isLast ? Number.POSITIVE_INFINITY : ITEMS_PER_ENTRY);
  }

  loaded(): void {
    this.#followLevel();
    if (this.#followTenants()) this.#count(Number.POSITIVE_INFINITY);
  }

  /** Charges the locks that were taken before the level that has deposits. */
  #followLevel(): void {
    if (this.#hasDeposits || this.#store.meta.featureLevel < SINCE.tenantShares) return;
    this.#hasDeposits = true;
    if (this.#accounts.size === 0) return;
    for (const { definition, generation } of this.#store.tables) {
      const rule = namedRecordsOf(definition);
      if (rule?.depositBytes === undefined) continue;
      for (const slot of generation.slots.values()) {
        const extra = extraCharge(rule, this.#reader, slot);
        if (extra === 0) continue;
        const account = this.#accounts.get(this.#ownerOfKey(rule, slot.key));
        if (account?.counted?.has(slot) !== false) account?.chargeSlot(slot, 0, 0, extra);
      }
    }
  }

  /** Opens and closes accounts. Returns true if one needs a count. */
  #followTenants(): boolean {
    const former = this.#accounts;
    let hasNewAccount = false;
    this.#version = this.directory.version;
    this.#accounts = new Map();
    this.#pool.bytes = 0;
    this.#sharers = 0;
    for (const { id, prefixVersion, quotaBytes } of this.directory.all()) {
      let account = former.get(id);
      if (account?.prefixVersion !== prefixVersion) {
        account = new Account(prefixVersion);
        hasNewAccount = true;
      }
      account.pool = quotaBytes === 0 ? this.#pool : undefined;
      if (quotaBytes === 0) {
        this.#pool.bytes += account.bytes;
        this.#sharers++;
      }
      this.#accounts.set(id, account);
    }
    if (hasNewAccount) this.#uncounted = ownableItems(this.#store);
    return hasNewAccount;
  }

  #recordChange({ keyspace, key, slot, record, previous }: RecordChange): void {
    const rule = namedRecordsOf(keyspace);
    if (rule === undefined || slot.generation !== slot.generation.table.generation) return;
    const account = this.#accounts.get(this.#ownerOfKey(rule, key));
    if (account === undefined) return;
    const extra = record === slot.record ? extraCharge(rule, this.#reader, slot) : undefined;
    const before = recordCharge(keyspace, key, previous);
    if (keyspace.history) account.historyBytes += before;
    account.chargeSlot(slot, before, recordCharge(keyspace, key, record), extra);
  }

  #accountOfRow(row: SystemRow): Account | undefined {
    if (row instanceof LeaseRow) return this.#accounts.get(row.tenant);
    const named = nameOfRow(row, this.fenceSpace);
    return (
      named && this.#accounts.get(this.directory.ownerOf(named.space, named.name, named.database))
    );
  }

  #count(items: number): void {
    for (let left = items; left > 0 && this.#uncounted !== undefined; left--) {
      const next = this.#uncounted.next();
      if (next.done === true) {
        this.#uncounted = undefined;
        for (const account of this.#accounts.values()) account.counted = undefined;
      } else if (next.value instanceof Slot) this.#countSlot(next.value);
      else this.#accountOfRow(next.value)?.chargeRow(next.value);
    }
  }

  #countSlot(slot: Slot): void {
    const { key, record, generation } = slot;
    const { definition } = generation.table;
    const rule = namedRecordsOf(definition)!;
    const account = this.#accounts.get(this.#ownerOfKey(rule, key));
    if (account?.counted === undefined || account.counted.has(slot)) return;
    const extra = extraCharge(rule, this.#reader, slot);
    account.chargeSlot(slot, 0, recordCharge(definition, key, record), extra);
  }
}
