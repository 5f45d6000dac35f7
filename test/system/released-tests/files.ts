// A release's tests that use a protocol or a library as programs do. Tests of internals are left out.

const NAMES: Readonly<Record<string, string>> = {
  'packages/adapter-etcd/test':
    'alarm auth cluster gateway kv lease listener lock maintenance pipeline txn watch watch-streams',
  'packages/adapter-zookeeper/test': `client-auth handshake limits listener locks quotas
    reading-modes request-order session stat tree`,
  'packages/adapter-redis/test': `acl fence-check give-back health-checks idle-timeout info
    late-requests pause redlock scenarios server stopping stream-count streams tracked-reads
    virtual-token`,
  'packages/adapter-consul/test': 'blocking http kv locks services',
  'packages/client/test':
    'closing failures lead locks observing reset security several-locks sharing',
  'packages/fencing/test': `file-fence-store http http-resource http-transaction memory-fence-store
    object-store sql token token-signer`,
  // Real members.
  'test/system': `client-faults client-programs consul drain four-protocols one-holder/one-holder
    one-holder/pause pipeline quota redis-lock-safety redis-sentinel`,
  // Third-party libraries, and comparisons with the original servers.
  'test/interop':
    'consul/compare etcd/compare etcd3-client redis redis-bullmq redis-locks zookeeper',
};

/** A release runs those that it has. */
export const FILES: readonly string[] = Object.entries(NAMES).flatMap(([folder, names]) =>
  names.split(/\s+/).map((name) => `${folder}/${name}.test.ts`),
);
