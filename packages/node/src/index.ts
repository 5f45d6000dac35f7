export { NodeError, type NodeErrorCode } from './errors.ts';
export { type Member, type NodeStatus, openNode, type RaftNode } from './node.ts';
export type { NodeOptions, StateMachine } from './options.ts';
export { recoverCluster } from './recovery.ts';
export { checkRoundTrip } from './round-trip.ts';
