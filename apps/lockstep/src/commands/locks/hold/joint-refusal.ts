// Adds the next step to a member's refusal of a joint hold.
import { SINCE } from '@lockstep/model';

const ONE_LOCK = 'take only the etcd lock with --endpoints, or only the Redis lock with --redis';

/** From an older member, from one whose cluster holds an older level, or from etcd. */
const TOO_OLD = /^ERR unknown subcommand|lockstep\.Client|need feature level/;
/** From Redis, also through a member that forwards to it. */
const OTHER_REDIS = /^ERR unknown command/;
const REFUSED = /^(?:NOHOLD|lockstep: no joint hold:) (.*)/s;

/** The next step for a cause; the first match applies. */
const STEPS: readonly (readonly [RegExp, string])[] = [
  [/^in etcd,/, 'Ask at the etcd port: set LOCKSTEP_ENDPOINTS and not LOCKSTEP_REDIS'],
  [/^in redis/, 'Ask at the Redis port: set LOCKSTEP_REDIS and not LOCKSTEP_ENDPOINTS'],
  [
    /^etcd's keys/,
    "Log in at the etcd port: set LOCKSTEP_ENDPOINTS and not LOCKSTEP_REDIS, and name etcd's user",
  ],
  [/^Redis's keys/, 'Log in at the Redis port: set LOCKSTEP_REDIS and LOCKSTEP_REDIS_PASSWORD'],
  [/^the bridge of/, 'Run the command again'],
  [/^the \S+ key '/, 'Rename the lock or that key'],
];

export function explainJointRefusal(error: unknown, name: string): unknown {
  if (!(error instanceof Error)) return error;
  // That flag would narrow the hold to the Redis lock.
  error.message = error.message.replace(
    'name one with --redis HOST:PORT',
    'name one in LOCKSTEP_REDIS or LOCKSTEP_ENDPOINTS',
  );
  const cannot = `cannot take '${name}' as both an etcd and a Redis lock`;
  if (TOO_OLD.test(error.message)) {
    const cause = `that needs a Lockstep cluster at feature level ${SINCE.jointHolds}`;
    const step = "Use the older release's command until the upgrade is finished";
    return new Error(`${cannot}: ${cause}. ${step}, or ${ONE_LOCK}.`);
  }
  if (OTHER_REDIS.test(error.message)) {
    const cause = 'the Redis address is not a Lockstep member, or it forwards to another Redis';
    return new Error(`${cannot}: ${cause}. Set LOCKSTEP_REDIS or LOCKSTEP_ENDPOINTS, or cut over.`);
  }
  const cause = REFUSED.exec(error.message)?.[1];
  if (cause === undefined) return error;
  const step = STEPS.find(([pattern]) => pattern.test(cause))?.[1] ?? 'Change that';
  return new Error(`${cannot}: ${cause}. ${step}, or ${ONE_LOCK}.`);
}
