// The lock that `LOCK ACQUIRE` and `SET NX` take.
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { setLongTimer } from '@lockstep/replica/node/ports';
import { monotonicMs } from '../../../client/deadline.ts';
import { LockLease, type LockOptions, RETRY_MS } from '../../../client/lock-lease.ts';
import { isFinal } from '../../../client/redis-member.ts';
import { MARGIN } from '../job/job.ts';
import { type Claim, graceOf, type Held, type Loss, type Say, WaitOver } from './held.ts';

/** No member granted or refused the lock. A later attempt may succeed. */
export class RedisOutage extends Error {}

interface RedisHold extends Held {
  readonly lease: LockLease;
  lose(reason: Loss['reason'], why: string): void;
}

const STEP_DOWN_CHECK_MS = 500;

/** Returns undefined if the lock is not free within `options.waitMs`. */
export async function holdInRedis(
  name: string,
  owner: string,
  options: LockOptions,
  signal: AbortSignal,
  say: Say,
): Promise<RedisHold | undefined> {
  const { ttlMs } = options;
  const lease = new LockLease(name, owner, options);
  if (!(await acquire(lease, signal))) {
    if (lease.failures.length === 0) return undefined;
    throw new WaitOver(lease.failures.join('; '));
  }

  const loss = new AbortController();
  const lose = (reason: Loss['reason'], why: string): void =>
    loss.abort({ reason, message: `'${name}' is lost: ${why}` } satisfies Loss);
  const killAtMs = (): number => lease.untilMs - ttlMs * MARGIN;
  let cancel = (): void => undefined;
  const renewed = (): void => {
    cancel();
    cancel = setLongTimer(killAtMs() - graceOf(ttlMs) - monotonicMs(), () =>
      lose('unconfirmed', `no renewal was confirmed in time${failuresOf(lease)}`),
    );
  };
  renewed();
  lease.keep({ renewed, lost: () => lose('removed', 'it expired, or another client released it') });
  async function release(): Promise<void> {
    cancel();
    if ((await lease.release()) || loss.signal.aborted) return;
    say(`could not release '${name}'; it expires within ${ttlMs} ms`);
  }
  return { token: lease.token, signal: loss.signal, killAtMs, release, lease, lose };
}

/** Waits until a joint hold is first in etcd's queue too. Otherwise it releases the hold. */
export async function awaitTurn(
  hold: RedisHold,
  { name, endMs, value, say }: Claim,
  signal: AbortSignal,
): Promise<Held | undefined> {
  let isFirst = false;
  let named: string | undefined;
  try {
    for (; ; await sleep(RETRY_MS)) {
      const [state, key] = await hold.lease.turn();
      if (state === 'lost' || signal.aborted || hold.signal.aborted) return undefined;
      isFirst = state === 'held' || state === 'step-down';
      if (isFirst) break;
      if (state === 'data') {
        throw new Error(`NOHOLD the etcd key '${key}' has no lease, and would block it for ever`);
      }
      if (state === 'leased' && key !== named) {
        named = key;
        say(`waiting for the etcd key '${key}', which lies below '${name}' and may be data`);
      }
      if (monotonicMs() >= endMs) throw new WaitOver(hold.lease.failures.join('; '));
    }
  } finally {
    if (!isFirst) await hold.release();
  }
  if (value !== undefined) void followStepDown(hold);
  return hold;
}

async function followStepDown({ lease, lose, signal }: RedisHold): Promise<void> {
  while (!lease.isClosed && !signal.aborted) {
    // A refused login may succeed again, as after a tenant's secret was replaced.
    const [state] = await lease.turn().catch(() => []);
    if (state === 'step-down') lose(state, 'its holder was asked to step down');
    await sleep(STEP_DOWN_CHECK_MS);
  }
}

/** Unless it returns true, it leaves neither a hold nor a place in the queue. */
async function acquire(lease: LockLease, signal: AbortSignal): Promise<boolean> {
  signal.throwIfAborted();
  const settled = new AbortController();
  let isHeld = false;
  try {
    const interrupted = once(signal, 'abort', { signal: settled.signal }).then(() => false);
    isHeld = await Promise.race([lease.acquire(), interrupted]);
    return isHeld;
  } catch (error) {
    if (isFinal(error)) throw new Error(withNextStep(error.message));
    throw new RedisOutage((error as Error).message);
  } finally {
    settled.abort();
    if (!isHeld) await lease.release();
  }
}

const failuresOf = ({ failures }: LockLease): string =>
  failures.length === 0 ? '' : ` (${failures.join('; ')})`;

/** Adds what to do about a member's refusal. */
function withNextStep(message: string): string {
  if (message.startsWith('NOAUTH')) {
    return (
      `${message.replace(/\.$/, '')}; give the Redis password in LOCKSTEP_REDIS_PASSWORD, ` +
      "or a tenant's secret in LOCKSTEP_SECRET"
    );
  }
  if (message.startsWith('DENIED')) return `${message}; or set LOCKSTEP_ENDPOINTS to the etcd port`;
  const tenant = /^NOPERM tenant (\S+) does not own .*'$/.exec(message)?.[1];
  return tenant === undefined ? message : `${message}; begin the name with ${tenant}/`;
}
