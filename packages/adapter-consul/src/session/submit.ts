import { encodeTxn, type TxnResult } from '../procedures/txn.ts';
import type { Operation } from '../state/operation.ts';
import type { Evaluation } from '../state/verbs.ts';
import { type Call, type Reply, textReply } from '../wire/call.ts';
import { BRIDGED, bridgedBecause, failureReply, NO_SPACE } from '../wire/errors.ts';
import type { Context } from './context.ts';

function voidReply(reason: string, cause: string | undefined): Reply {
  if (reason === 'no-space') return NO_SPACE;
  if (reason === 'bridged') return cause === undefined ? BRIDGED : bridgedBecause(cause);
  return textReply(500, `The request was not applied (${reason}). Retry it.`);
}

/** Calls `applied` with the procedure's result, or fails the call. */
export function submit<R>(
  { replica }: Context,
  call: Call,
  command: Uint8Array,
  applied: (result: R) => void,
): void {
  replica.submit(command, {
    applied(outcome) {
      if (outcome.kind === 'done') applied(outcome.result as R);
      else call.reply(voidReply(outcome.reason, outcome.cause));
    },
    failed: (error) => call.reply(failureReply(error)),
  });
}

const TRIES = 3;
const OVERTAKEN = textReply(
  500,
  'The request was not applied: newer writes of its key kept overtaking it. Retry it.',
);

/** `answer` runs right after the transaction, before the state changes again. */
export function submitTxn(
  context: Context,
  call: Call,
  operations: readonly Operation[],
  answer: (evaluation: Evaluation) => Reply,
  tries = TRIES,
): void {
  if (call.isAbandoned) return;
  const { revision, time, appliedTerm: term } = context.replica.state;
  const command = encodeTxn({ seen: { revision, time, term }, operations });
  submit<TxnResult>(context, call, command, (result) => {
    if (result !== 'outdated') call.reply(answer(result));
    else if (tries > 1) submitTxn(context, call, operations, answer, tries - 1);
    else call.reply(OVERTAKEN);
  });
}
