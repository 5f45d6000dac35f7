// Puts a contender's key as part of a joint hold, as soon as the name's Redis lock is granted.
import { type ByteString, LeaseKind, SINCE, toByteString } from '@lockstep/model';
import { acquireAtQueue, isTied, type Procedure, planJoint } from '@lockstep/state-machine';
import { accessOf } from '../state/auth/keyspaces.ts';
import { refusePut } from '../state/auth/operation-access.ts';
import { ETCD } from '../state/keyspace.ts';
import { type PutOperation, readPut } from '../state/operation.ts';
import { type Failure, failure, ProcedureId } from './outcome.ts';
import { applyPut, checkLease } from './put.ts';

interface Join {
  /** The owner of the Redis lock. */
  readonly owner: ByteString;
  /** False if Redis needs a login of its own. Only the member that was asked knows that. */
  readonly mayUseRedis: boolean;
  readonly put: PutOperation;
}

export type JoinResult =
  /** The key exists, or it will be put at the grant. `isRepeat`: the request waited before. */
  | { readonly kind: 'accepted'; readonly isRepeat: boolean }
  | { readonly kind: 'refused'; readonly why: ByteString };

const refused = (why: ByteString): JoinResult => ({ kind: 'refused', why });

export const joinProcedure: Procedure<Join, JoinResult | Failure> = {
  id: ProcedureId.Join,
  version: 1,
  name: 'etcd.join',
  since: SINCE.jointHolds,
  readOnly: false,
  decode: (reader) => ({
    owner: reader.byteString(),
    mayUseRedis: reader.u8() === 1,
    put: readPut(reader),
  }),
  describe: ({ put }) => ({ keys: [put.key] }),
  run(tx, { owner, mayUseRedis, put }) {
    const access = accessOf(tx);
    const error = refusePut(access, tx, put, tx) ?? checkLease(access, tx, put);
    if (error !== undefined) return failure(error);
    const { key } = put;
    const name = key.slice(0, key.lastIndexOf('/'));
    const plan = planJoint(tx, name, 'queue', access.tenant);
    if (tx.get(ETCD, key) !== undefined) {
      if (plan.kind === 'alone' || isTied(tx, ETCD, key))
        return { kind: 'accepted', isRepeat: true };
      return refused(`the bridge of '${name}' was removed during the wait`);
    }
    if (plan.kind === 'alone') {
      applyPut(tx, put);
      return { kind: 'accepted', isRepeat: false };
    }
    if (!mayUseRedis && access.tenant === undefined) {
      return refused("Redis's keys need a login of their own, and the lock needs one of them");
    }
    if (plan.kind === 'refused') return plan;
    const lease = tx.leaseById(LeaseKind.Etcd, put.leaseId)!.handle;
    const claim = { key, value: toByteString(put.value), lease };
    const outcome = acquireAtQueue(tx, plan, name, owner, claim);
    if (outcome.kind === 'queue-full') return refused(`the queue of '${name}' is full`);
    if (outcome.kind === 'wrong-type') return refused(`the redis key '${name}' is not a string`);
    const isNew = outcome.kind === 'queued' && outcome.waiter.since === tx.time;
    return { kind: 'accepted', isRepeat: !isNew };
  },
};
