import type { LimitName } from '@lockstep/listener';
import type { ByteString } from '@lockstep/model';
import type { StateReader } from '@lockstep/state-machine';
import { lockQueueMax } from '../state/keyspaces.ts';

/** Errors pass through procedures and scripts as text, so they are recognized by it. */
const LIMIT_ERRORS: readonly (readonly [RegExp, LimitName])[] = [
  [/^ERR .{0,200}the cluster option transaction-steps/, 'transaction-steps'],
  [/^ERR more than \d+ (?!subscriptions of tenant)/, 'request-size'],
  [/^ERR (command of \d+ bytes|KEYS (would|reads)|Protocol error: invalid bulk)/, 'request-size'],
];

/** The limit that an error reply reports, if any. */
export function limitOf(text: ByteString, state: StateReader): LimitName | undefined {
  // A lower MAXQUEUE is the client's own choice.
  if (text.startsWith(`QUEUEFULL lock queue limit ${state.option(lockQueueMax)} `))
    return 'lock-waiters';
  return LIMIT_ERRORS.find(([pattern]) => pattern.test(text))?.[1];
}
