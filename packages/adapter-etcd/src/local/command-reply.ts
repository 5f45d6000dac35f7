import type { LockstepError } from '@lockstep/model';
import type { CommandWaiter } from '@lockstep/replica';
import type { CommandOutcome } from '@lockstep/state-machine';
import type { Failure } from '../procedures/outcome.ts';
import { type Done, rpcError } from '../wire/call.ts';
import { ETCD_ERRORS, type EtcdErrorName, etcdErrorOf } from '../wire/errors.ts';

/**
 * Waits for one command and answers the client inside the call-back, so that the header's
 * revision is the one right after the command.
 */
export class CommandReply<R extends { readonly kind: string }, S, C = void>
  implements CommandWaiter
{
  readonly #done: Done<S>;
  readonly #answer: (result: R, done: Done<S>, context: C) => void;
  readonly #context: C;

  /** `context` spares a frequent call its own `answer`. */
  constructor(done: Done<S>, answer: (result: R, done: Done<S>, context: C) => void, context?: C) {
    this.#context = context as C;
    this.#done = done;
    this.#answer = answer;
  }

  applied(outcome: CommandOutcome): void {
    if (outcome.kind === 'void') {
      this.#done(rpcError(voidError(outcome.reason)));
      return;
    }
    const result = outcome.result as R | Failure;
    if (isFailure(result)) this.#done(ETCD_ERRORS[result.error]);
    else this.#answer(result, this.#done, this.#context);
  }

  failed(error: LockstepError): void {
    this.#done(rpcError(etcdErrorOf(error)));
  }
}

function isFailure(result: { readonly kind: string }): result is Failure {
  return result.kind === 'failure';
}

/** A void command was not applied. A duplicate was applied earlier in the log. */
function voidError(reason: string): EtcdErrorName {
  if (reason === 'no-space') return 'NO_SPACE';
  if (reason === 'bridged' || reason === 'denied') return 'PERMISSION_DENIED';
  if (reason === 'budget') return 'OVER_BUDGET';
  return reason === 'duplicate' ? 'TIMED_OUT' : 'LEADER_CHANGED';
}
