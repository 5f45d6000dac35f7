// A lock waits for older data below its name, which never leaves the queue.
import type { Entry } from '@lockstep/client';
import { shownName, spellingOf } from '@lockstep/model/names';
import type { Say } from './held.ts';
import { onlyRedisAdvice, type RedisPort } from './ports.ts';

/** A bridge's mirror is the only contender without a lease. */
const MIRROR = /\/bridge-\d+$/;

const isData = ({ key, lease }: Entry): boolean => lease === null && !MIRROR.test(key);

/** etcd's recipes put the lease's id into the key, in hex or in decimal. */
const mayBeData = ({ key, lease }: Entry): boolean =>
  lease !== null &&
  !key.includes(lease) &&
  !key.includes(BigInt(`0x${lease.replace('-', '')}`).toString());

const describe = ({ key }: Entry): string =>
  `the key '${shownName(spellingOf(key))}', which lies below the lock's name`;

/**
 * Throws if one of the keys below a lock's name is data. A leased key with an unknown kind of name
 * only gets a notice: it may be another library's holder, or a service's registration.
 */
export function checkForData(entries: readonly Entry[], redis: RedisPort, say: Say): void {
  const data = entries.find(isData);
  if (data !== undefined) throw new Error(`it would wait for ${describe(data)} and has no lease`);
  const unknown = entries.find(mayBeData);
  if (unknown === undefined) return;
  say(`waiting for ${describe(unknown)}. If that key is data, ${onlyRedisAdvice(redis)}.`);
}
