import { toByteString } from '@lockstep/model';
import { LONG_QUEUE_CONTENDERS } from '@lockstep/replica';
import type { StateReader } from '@lockstep/state-machine';
import type { TxnRequest } from '../gen/rpc.ts';
import { ETCD } from '../state/keyspace.ts';
import { CompareTarget, SortTarget } from '../state/operation.ts';
import { contains, keyRange } from '../wire/key-range.ts';

/**
 * Whether this is how clientv3's Mutex joins a lock, and many contenders are ahead of it. The
 * recipe puts a leased key unless it exists, and reads the oldest key under the lock's prefix.
 */
export function joinsLongQueue(state: StateReader, { compare, success }: TxnRequest): boolean {
  if (compare.length !== 1 || compare[0]!.target !== CompareTarget.Create) return false;
  const put = success[0]?.requestPut;
  const oldest = success[1]?.requestRange;
  if (success.length !== 2 || put === undefined || put.lease === 0n) return false;
  if (oldest?.sortTarget !== SortTarget.Create) return false;
  const range = keyRange(toByteString(oldest.key), toByteString(oldest.rangeEnd));
  let ahead = 0;
  state.range(ETCD, range.from, range.to, () => ++ahead < LONG_QUEUE_CONTENDERS);
  if (ahead < LONG_QUEUE_CONTENDERS) return false;
  const key = toByteString(put.key);
  return contains(range, key) && state.get(ETCD, key) === undefined;
}
