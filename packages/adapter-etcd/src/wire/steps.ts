import type { Client, Flow } from '@lockstep/replica';
import { CANCELLED, type Call, type Done, type RpcError } from './call.ts';
import { StatusCode } from './errors.ts';
import type { FairGate } from './fair-gate.ts';
import { stopIfWrong } from './stop-if-wrong.ts';

/** Suspends the work until it calls `resume`, which it may do at once. */
type Wait = (resume: () => void) => void;

/** Sliced work that can also wait. Its `finally` blocks run when its call is cancelled. */
// biome-ignore lint/suspicious/noConfusingVoidType: a plain `yield` only ends a step
export type Steps<T> = Generator<Wait | void, T, void>;

/** Ends the steps, and answers the call with the error. */
export class CallAborted extends Error {
  readonly error: RpcError;

  constructor(error: RpcError) {
    super(error.message);
    this.error = error;
  }
}

/** Runs the steps in the flow. While they wait, the flow's other tasks run. */
export function runSteps<T>(flow: Flow, call: Call, steps: Steps<T>, done: Done<T>): void {
  let state: 'suspended' | 'running' | 'over' = 'suspended';
  const end = (error: RpcError | undefined, result?: T): false => {
    state = 'over';
    steps.return(undefined as T);
    done(error, result);
    return false;
  };
  const task = (): boolean => {
    if (state === 'over') return false;
    if (call.cancelled) return end(CANCELLED);
    let step: IteratorResult<Wait | undefined, T>;
    try {
      state = 'running';
      step = steps.next() as typeof step;
      state = 'suspended';
    } catch (error) {
      stopIfWrong(error);
      const failure = { code: StatusCode.Internal, message: (error as Error).message };
      return end(error instanceof CallAborted ? error.error : failure);
    }
    if (step.done === true) return end(undefined, step.value);
    if (step.value === undefined) return true;
    step.value(resume);
    return false;
  };
  const resume = (): void => flow.read('etcd slice', 0, task);
  // The flow of a closed connection drops its tasks, so clean up here.
  call.onCancelled(() => state === 'suspended' && end(CANCELLED));
  resume();
}

/** Runs the steps inside the gate. */
export function* inside<T>(gate: FairGate, client: Client, steps: Steps<T>): Steps<T> {
  let leave = (): void => undefined;
  try {
    yield (resume) => {
      leave = gate.enter(client, 1, resume);
    };
    return yield* steps;
  } finally {
    leave();
  }
}
