import type { Sequence } from '@lockstep/model';
import type { FlowScheduler } from './flow-scheduler.ts';
import type { Group } from './resource.ts';
import type { CommandWaiter } from './submitter.ts';

/** What the scheduler knows of a connection, and charges to it. */
export interface Account {
  readonly group: Group;
  readonly requests: number;
  readonly bytesOut: number;
  /** It has not hung up, and its adapter will report when it does. */
  readonly mayHangUp: boolean;
  workMs: number;
  recentMs: number;
  flowThrottled(nowMs: number): void;
  flowResumed(nowMs: number): void;
  /** The flow has closed. */
  forget(flow: object): void;
}

/** What flows need of their member. */
export interface FlowHost {
  readonly scheduler: FlowScheduler;
  submit(command: Uint8Array, waiter: CommandWaiter, deferred: boolean, client: Account): Sequence;
  cleanUp(command: Uint8Array): void;
  /** Deferred commands must not keep their room while a flow waits for it. */
  flushDeferred(): void;
  /** How long the command that is being applied has taken. */
  applyMs(nowMs: number): number;
  /** That command has been applied, and its reply is queued. */
  answered(sequence: Sequence): void;
}
