/**
 * Ends the owner of a Redis lock whose holder works only under the etcd lock of that name too, as
 * `lockstep lock` does. Such a pair is not two holders.
 */
export const WITH_ETCD_LOCK = '+etcd';
