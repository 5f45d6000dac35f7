import { crc32c } from './crc32c.ts';

/**
 * Ends the owner of a Redis lock whose holder works only under the etcd lock of that name too, as
 * `lockstep lock` does. Such a pair is not two holders.
 */
export const WITH_ETCD_LOCK = '+etcd';

/** A lock's listing has this much of an etcd holder's value. */
const VALUE_BYTES_MAX = 256;

/** The whole ending, which tells the holder of both locks from one that still waits for etcd's. */
export const markOfEtcdHolder = (value: Uint8Array): string =>
  `+${(crc32c(value.subarray(0, VALUE_BYTES_MAX)) >>> 0).toString(16)}${WITH_ETCD_LOCK}`;
