/**
 * Where Lockstep knowingly answers otherwise than the original does, by the name of the row in
 * the table that shows it. A table's test fails on a difference that is not listed here, and on
 * a listed one that no longer differs.
 */

/** Rows of the table of certificate situations, which runs against etcd. */
export const CERTIFICATES: Readonly<Record<string, string>> = {};

/** Rows of the table of identities and JAAS files, which runs against ZooKeeper. */
export const ZOOKEEPER_IDENTITIES: Readonly<Record<string, string>> = {};
