import type { LockstepError, Principal } from '@lockstep/model';
import { changesMs, countWork, WORK } from '@lockstep/model';
import type { Caller, CommandWaiter, Estimate } from '@lockstep/replica';
import type { CommandOutcome } from '@lockstep/state-machine';
import { keysAtMost } from '@lockstep/state-machine';
import { TENANT_FULL } from '@lockstep/tenants';
import { encodeTxn, type TxnResult } from '../procedures/txn.ts';
import { ENTRIES } from '../state/keyspaces.ts';
import type { Operation } from '../state/operation.ts';
import { type Evaluation, SCANNED_KEYS_MAX } from '../state/verbs.ts';
import { type Call, type Reply, textReply } from '../wire/call.ts';
import {
  BRIDGED,
  bridgedBecause,
  failureReply,
  NO_SPACE,
  PERMISSION_DENIED,
  TENANT_NO_SPACE,
} from '../wire/errors.ts';
import type { Context } from './context.ts';

function voidReply(reason: string, cause: string | undefined): Reply {
  if (reason === 'no-space') return cause === TENANT_FULL ? TENANT_NO_SPACE : NO_SPACE;
  if (reason === 'denied') return PERMISSION_DENIED;
  if (reason === 'bridged') return cause === undefined ? BRIDGED : bridgedBecause(cause);
  return textReply(500, `The request was not applied (${reason}). Retry it.`);
}

export interface Write<R> {
  /** Commands of one kind cost about the same to apply. */
  readonly kind: string;
  /** For a command whose cost depends on the stored data. */
  readonly estimate?: (() => Estimate) | undefined;
  /** Default: 1. */
  readonly operations?: number;
  /** Runs when the log has room. The command's head must have the principal. */
  encode(principal: Principal | undefined): Uint8Array;
  applied(result: R): void;
  /** Answers a command that was not applied. Default: the reply is sent. */
  refused?(reply: Reply): void;
  readonly appliedLate?: Caller['appliedLate'];
  /** For a further attempt: that of the first. */
  readonly arrival?: Caller['arrival'];
}

const arrivalOf = (call: Call): Caller['arrival'] =>
  call.arrival ?? call.flow?.client.input.before(0);

/** Each operation was parsed from JSON, and is decoded again at apply. */
const workOf = ({ operations = 1 }: Write<never>): number => operations * WORK.step;

class WriteWaiter<R> implements Caller, CommandWaiter {
  readonly #call: Call;
  readonly #write: Write<R>;
  readonly arrival: Caller['arrival'];
  readonly appliedLate: Caller['appliedLate'];

  constructor(call: Call, write: Write<R>) {
    this.#call = call;
    this.#write = write;
    this.arrival = write.arrival ?? arrivalOf(call);
    this.appliedLate = write.appliedLate;
  }

  get caller(): Caller {
    return this;
  }

  get outlivesIncarnation(): boolean {
    return true;
  }

  get isGone(): boolean {
    return this.#call.isAbandoned;
  }

  applied(outcome: CommandOutcome): void {
    const write = this.#write;
    countWork(workOf(write));
    if (outcome.kind === 'done') write.applied(outcome.result as R);
    else if (write.refused) write.refused(voidReply(outcome.reason, outcome.cause));
    else this.#call.reply(voidReply(outcome.reason, outcome.cause));
  }

  failed(error: LockstepError): void {
    this.#call.reply(failureReply(error));
  }
}

/** Submits a command in the call's flow. An error fails the call. */
export function submit<R>({ queries }: Context, call: Call, write: Write<R>): void {
  const flow = queries.flowOf(call);
  countWork(workOf(write));
  const waiter = new WriteWaiter(call, write);
  const start = (): void => {
    // A call's own flow closes soon after its client has left. The shared flow does not.
    if (call.isAbandoned && call.flow === undefined) return;
    flow.submit(write.encode(call.principal), waiter);
  };
  flow.write(write.kind, call.path.length + call.body.length, start, write.estimate);
}

function kindOf(operations: readonly Operation[]): string {
  if (operations.some(({ verb }) => verb.endsWith('-tree'))) return 'consul.tree';
  if (operations.length === 1) return 'consul.key';
  return operations.length <= 16 ? 'consul.short-txn' : 'consul.long-txn';
}

function estimateTxn({ replica }: Context, operations: readonly Operation[]): Estimate {
  let keys = 0;
  for (const { verb, key } of operations) {
    // A transaction that scans more is refused.
    if (verb.endsWith('-tree') && keys <= SCANNED_KEYS_MAX)
      keys += keysAtMost(replica.state, ENTRIES, key, `${key}\xff`);
  }
  return { dataMs: 0, possibleMs: changesMs(operations.length + keys) };
}

/**
 * These attempts give way to any acquire that the member has not seen, in case the client has left.
 * Busy locks can overtake them all, so as many further attempts insist.
 */
const YIELDING_TRIES = 3;
const OVERTAKEN = textReply(
  500,
  'The request was not applied: newer writes of its key kept overtaking it. Retry it.',
);

const TRIES_MAX = 2 * YIELDING_TRIES;

/** `answer` runs right after the transaction, before the state changes again. */
export function submitTxn(
  context: Context,
  call: Call,
  operations: readonly Operation[],
  answer: (evaluation: Evaluation) => Reply,
  tries = 1,
  arrival = arrivalOf(call),
): void {
  const insists = tries > YIELDING_TRIES;
  submit<TxnResult>(context, call, {
    kind: kindOf(operations),
    estimate: () => estimateTxn(context, operations),
    operations: operations.length,
    arrival,
    encode(principal) {
      const { state } = context.replica;
      // A client that left while its call waited here may have acquired the key again.
      const revision = (call.isAbandoned && call.revision) || state.revision;
      const seen = { revision, time: Number.POSITIVE_INFINITY, term: state.appliedTerm };
      return encodeTxn({ seen, operations, insists: insists && !call.isAbandoned }, principal);
    },
    applied(result) {
      if (result !== 'outdated') call.reply(answer(result));
      else if (tries < TRIES_MAX && !call.isAbandoned)
        submitTxn(context, call, operations, answer, tries + 1, arrival);
      else call.reply(OVERTAKEN);
    },
  });
}
