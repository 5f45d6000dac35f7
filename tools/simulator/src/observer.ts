import type { MemberReplica } from '@lockstep/replica';
import type { CheckpointSink, StateMachine } from '@lockstep/state-machine';
import type { OpenLog } from '@lockstep/storage';
import type { SimNode } from './node.ts';
import type { Life } from './world.ts';

/** Hooks through which the invariants observe a node. They never change a member's behaviour. */
export interface Observer {
  /** Wraps a process's log, to see what is appended and what is durable. */
  log(node: SimNode, life: Life, open: OpenLog): OpenLog;
  /** Creates a state machine whose checkpoint writes and applied entries are observed. */
  machine(
    node: SimNode,
    life: Life,
    checkpoint: CheckpointSink,
    make: (checkpoint: CheckpointSink) => StateMachine,
  ): StateMachine;
  opened(node: SimNode, replica: MemberReplica): void;
  /** The node's disk was replaced by an empty one. */
  wiped(node: SimNode): void;
  /** The node's software is too old for the cluster's feature level, so its member has stopped. */
  outgrown?(node: SimNode): void;
  /** The node's process has ended. */
  ended(node: SimNode): void;
}

export const UNOBSERVED: Observer = {
  log: (_node, _life, open) => open,
  machine: (_node, _life, checkpoint, make) => make(checkpoint),
  opened: () => {},
  wiped: () => {},
  ended: () => {},
};
