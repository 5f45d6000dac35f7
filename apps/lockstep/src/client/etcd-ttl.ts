/** The TTLs that an etcd lock can have. */
export const ETCD_TTL_MS = { min: 1000, max: 24 * 3_600_000 } as const;
