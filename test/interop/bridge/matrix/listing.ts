// Compares the admin port's view of a lock without a bridge with what its clients believe.
import { expect } from 'vitest';
import type { LockDetail, LockList } from '../../../../packages/admin/src/api.ts';
import { until } from '../../../support/until.ts';
import { orFail, PATIENCE_MS } from './cell.ts';
import type { Acquire, Hold } from './contender.ts';
import type { Row } from './rows.ts';
import { defaultPlaces, type Server } from './server.ts';
import type { Tap } from './tap.ts';

const TWO_PERMITS = /semaphore$|SemaphoreV2|-n 2/i;
const READER = /RLock|[rR]eadLock|Shared|acquireRead/;
/** In Redis, these store a counter, a sorted set or nothing. No holder may be claimed. */
const UNLISTED = /Semaphore$|^Symfony|^portalocker/;
/** Their waiters store nothing, and the member does not recognize their requests. */
const UNSEEN_WAITERS = /^(etcd3\/lock|python-etcd3|etcd3gw|tooz\/etcd3|rueidislock|redislock)/;
/** Only `inspect` and `unlock` find these, by their names. */
const PLAIN_KEY = /^(etcd3\/lock|redislock)$/;
/** These fail on a child that has no number, in ZooKeeper too. */
const NO_SIBLINGS = /^(go-zookeeper|samuel|WriteLock|LeaderElectionSupport|kazoo\/Semaphore)$/;

export async function checkListing(
  server: Server,
  row: Row,
  acquire: Acquire,
  tap: Tap,
): Promise<void> {
  const given = tap.newLockName();
  const { recipe } = row;
  const protocol = row.protocol.toLowerCase();
  // The driver takes the name in capitals first, so its waiter queues there.
  const stem = recipe === 'InterProcessMultiLock' ? given.toUpperCase() : given;
  const name = row.place?.replace('NAME', stem) ?? defaultPlaces(stem)[row.protocol];
  const detail = () => server.admin<LockDetail>(`lock?${new URLSearchParams({ protocol, name })}`);
  const listed = async (): Promise<string[]> =>
    (await server.admin<LockList>('locks')).locks
      .map((one) => one.name)
      .filter((one) => one.includes(stem));

  const holds: Hold[] = [await orFail(acquire(given), 'does not get a free lock')];
  if (protocol === 'redis' && UNLISTED.test(recipe)) {
    expect(await listed()).toEqual([]);
    await orFail(holds[0]!.release(), 'cannot release');
    return;
  }
  const isReader = READER.test(recipe);
  if (isReader || TWO_PERMITS.test(recipe))
    holds.push(await orFail(acquire(given), 'does not share'));
  const capacity = holds.length;

  let next: Hold | undefined;
  const askedMs = performance.now();
  // A reader would not wait.
  const waiting = isReader ? undefined : acquire(given).then((hold) => (next = hold));
  waiting?.catch(() => undefined);
  const isSeen = !isReader && !UNSEEN_WAITERS.test(recipe);
  const waitersIn = ({ queue, unqueued = [] }: LockDetail): number =>
    queue.length + unqueued.length;
  if (isSeen) await until(async () => waitersIn(await detail()) > 0, PATIENCE_MS);
  // python-etcd3 misses a release between its refused attempt and its watch, as it does
  // against etcd. So wait for both requests.
  if (recipe === 'python-etcd3')
    await until(() => tap.requestsSince(given, askedMs) >= 2, PATIENCE_MS);
  await server.putNear(row.protocol, name, !NO_SIBLINGS.test(recipe));

  // A waiter that polls is not listed while a busy machine delays its next attempt.
  let full!: LockDetail;
  await until(async () => {
    full = await detail();
    return !isSeen || waitersIn(full) > 0;
  }, PATIENCE_MS);
  expect([full.holders.length, next]).toEqual([capacity, undefined]);
  if (isSeen || isReader) expect(waitersIn(full)).toBe(isReader ? 0 : 1);
  for (const [at, { token }] of holds.entries())
    if (token) expect(full.holders[at]!.token).toBe(token);
  // rueidislock takes one key for each vote.
  if (recipe !== 'rueidislock/2')
    expect(await listed()).toEqual(PLAIN_KEY.test(recipe) ? [] : [name]);

  // In a semaphore, the second holder is forced out. Its permit must go to the waiter.
  const isForced = capacity > 1 && protocol !== 'redis';
  const last = holds.pop()!;
  const { token, owner } = full.holders.at(-1)!;
  if (isForced) await server.admin('unlock', { protocol, name, token });
  else await orFail(last.release(), 'cannot release');
  if (waiting) holds.push(await orFail(waiting, 'does not take over'));
  const { holders, queue, history } = await detail();
  expect([holders.length, queue.length]).toEqual([holds.length, 0]);
  expect(holders).not.toContainEqual(expect.objectContaining({ token, owner }));
  if (capacity > 1) expect(holders[0]!.owner).toBe(full.holders[0]!.owner);
  // Redisson's multi-lock gives its first lock back whenever an attempt times out.
  if (!PLAIN_KEY.test(recipe) && recipe !== 'getMultiLock') {
    const ends = history.filter(({ kind }) => kind !== 'granted' && kind !== 'queued');
    expect(history.filter(({ kind }) => kind === 'granted')).toHaveLength(holds.length + 1);
    expect(ends).toMatchObject([{ token, ...(isForced && { kind: 'forced' }) }]);
  }

  for (const hold of holds) await orFail(hold.release(), 'cannot release');
  await until(async () => (await detail()).holders.length === 0, PATIENCE_MS);
}
