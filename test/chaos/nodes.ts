import type { Protocol } from '../../tools/checker/src/index.ts';
import type { Cluster } from '../support/cluster.ts';
import type { SmallDisks } from './disks.ts';
import type { PeerNetwork } from './peer-network.ts';

export const NODES: readonly number[] = [0, 1, 2];

/** What faults act on: three members of Lockstep, or three servers of an original product. */
export interface Nodes {
  readonly ports: Partial<Record<Protocol | 'sentinel' | 'cluster', readonly number[]>>;
  readonly network: PeerNetwork;
  /** The numbers by which the network knows the nodes. */
  readonly ids: number[];
  /** Only Lockstep has these. */
  readonly cluster?: Cluster;
  readonly smallDisks?: SmallDisks | undefined;
  /** The node's main process, while it runs. */
  pid(node: number): number | undefined;
  /** What each node has printed, over all its starts. */
  logs(): string[];
  leader(withinMs?: number): Promise<number>;
  signal(node: number, signal: NodeJS.Signals): void;
  /** Sends the signal, and waits for the exit. */
  halt(node: number, signal: NodeJS.Signals): Promise<void>;
  /** Starts a node that has ended, or wakes one that is frozen. */
  resume(node: number): void;
  serves(node: number): Promise<unknown>;
  /** Each sync takes this much longer. 0 ends that. */
  slowSyncs(node: number, ms: number): Promise<void>;
  /** Makes the node the leader, if the product has such a command. */
  transfer(node: number): Promise<void>;
  /** Ends all faults, and waits until every node serves. */
  heal(): Promise<void>;
  stop(): Promise<void>;
}
