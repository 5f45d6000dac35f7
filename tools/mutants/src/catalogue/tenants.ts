import type { Mutant } from '../mutant.ts';

const SOURCES = 'packages/state-machine/src';

/** etcd's procedures refuse another tenant's lease too, which would hide a fault of the guard. */
const ETCD_FINDS_ANY_LEASE = {
  file: 'packages/adapter-etcd/src/state/auth/operation-access.ts',
  find: 'access.tenant === undefined || access.tenant.owns(lease) ? lease : undefined',
  replace: 'lease',
};

export const TENANTS: readonly Mutant[] = [
  {
    name: 'tenant-writes-anywhere',
    title: "apply does not check the names that a tenant's command changes",
    killedBy: ['TenantConfined'],
    edits: [
      {
        file: `${SOURCES}/tenancy/guard.ts`,
        find: "rule === 'shared' || tenant.mayRecord('write', keyspace, key)",
        replace: 'true',
      },
    ],
  },
  {
    name: 'tenant-attaches-to-any-lease',
    title: "a tenant can attach its key to another tenant's lease",
    killedBy: ['TenantConfined'],
    edits: [
      {
        file: `${SOURCES}/tenancy/guard.ts`,
        find: 'lease !== undefined && lease.tenant !== tenant.id',
        replace: 'false',
      },
      ETCD_FINDS_ANY_LEASE,
    ],
  },
  {
    name: 'tenant-revokes-any-lease',
    title: "a tenant can end another tenant's lease",
    killedBy: ['TenantConfined'],
    edits: [
      {
        file: `${SOURCES}/tenancy/guard.ts`,
        find: 'if (row instanceof LeaseRow) return row.tenant === tenant.id;',
        replace: 'if (row instanceof LeaseRow || row instanceof LeaseDeadlineRow) return true;',
      },
      ETCD_FINDS_ANY_LEASE,
    ],
  },
  {
    name: 'tenant-delete-not-subtracted',
    title: "a deleted record still counts against its tenant's quota",
    killedBy: ['UsageIsRecount'],
    edits: [
      {
        file: `${SOURCES}/tenancy/ledger.ts`,
        find: 'const before = recordCharge(keyspace, key, previous);',
        replace: 'const before = record === undefined ? 0 : recordCharge(keyspace, key, previous);',
      },
    ],
  },
  {
    name: 'lease-tenant-not-stored',
    title: 'the checkpoint leaves out which tenant owns a lease',
    edits: [
      {
        file: `${SOURCES}/store/lease-table.ts`,
        find: 'if (this.tenant !== 0) writer.varint(this.tenant);',
        replace: '',
      },
    ],
  },
];
