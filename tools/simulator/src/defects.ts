import type { FileSystem, Network } from '@lockstep/model';
import type { MemberReplica, Replica } from '@lockstep/replica';
import type { StateMachine } from '@lockstep/state-machine';
import type { OpenLog } from '@lockstep/storage';

/**
 * Hooks with which a test wraps or replaces a component with a defective one, to prove that the
 * invariants notice.
 */
export interface Defects {
  readonly log?: (open: OpenLog, node: number) => OpenLog;
  readonly machine?: (machine: StateMachine, node: number) => StateMachine;
  readonly replica?: (replica: MemberReplica, node: number) => MemberReplica;
  /** Wraps the replica that a member's adapters use. */
  readonly adapter?: (replica: Replica, node: number) => Replica;
  readonly files?: (files: FileSystem, node: number) => FileSystem;
  readonly network?: (network: Network, node: number) => Network;
}
