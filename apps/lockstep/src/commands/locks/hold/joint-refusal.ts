// Adds the next step to a member's refusal of a joint hold.
import { SINCE } from '@lockstep/model';

const ONE_LOCK = 'take only the etcd lock with --endpoints, or only the Redis lock with --redis';

/** From an older member, from one whose cluster holds an older level, or from etcd. */
const TOO_OLD = /^ERR unknown subcommand|lockstep\.Client|need feature level/;
/** From Redis, also through a member that forwards to it. */
const OTHER_REDIS = /^ERR unknown command/;
const REFUSED = /^(?:NOHOLD|lockstep: no joint hold:) (.*)/s;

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
    return new Error(`${cannot}: ${cause}. Finish its upgrade, or ${ONE_LOCK}.`);
  }
  if (OTHER_REDIS.test(error.message)) {
    const cause = 'the Redis address is not a Lockstep member, or it forwards to another Redis';
    return new Error(`${cannot}: ${cause}. Set LOCKSTEP_REDIS or LOCKSTEP_ENDPOINTS, or cut over.`);
  }
  const cause = REFUSED.exec(error.message)?.[1];
  return cause === undefined
    ? error
    : new Error(`${cannot}: ${cause}. Change that, or ${ONE_LOCK}.`);
}
