import type { Replica, ReplicaStatus } from '@lockstep/replica';
import { type LevelHold, levelHold } from '@lockstep/state-machine';

/** One member's view of itself. */
export interface MemberStatus extends Omit<ReplicaStatus, 'checkpointBytes'> {
  readonly id: number;
  readonly name: string;
  readonly version: string;
  /** The version of Node.js. */
  readonly nodeVersion?: string;
  readonly clusterId: string;
  readonly stateHash: string;
  /** The cluster's feature level, as this member knows it. */
  readonly featureLevel: number;
  /** Present while `--max-feature-level` keeps the level from rising. */
  readonly levelHold?: LevelHold | undefined;
  /** The size of the checkpoint. */
  readonly imageBytes: number;
  readonly liveBytes: number;
  /** Estimated memory of the data, and the lowest limit among the voters (0: none). */
  readonly memoryBytes?: number;
  readonly memoryLimitBytes?: number;
  /** Quota or memory limit is reached: writes that add data are refused. */
  readonly outOfSpace?: boolean;
  readonly addresses: Readonly<Record<string, string>>;
}

/** The response of `/status`: this member's status and the list of all members. */
export interface ClusterStatus {
  readonly self: MemberStatus;
  readonly members: readonly {
    readonly id: number;
    readonly name: string;
    readonly admin: string;
    readonly learner: boolean;
    /** As of the member's last start; '' and 0 before the first. */
    readonly version: string;
    readonly featureLevel: number;
  }[];
}

/** Local state only: answers with or without a quorum. */
export function clusterStatus(replica: Replica, version: string): ClusterStatus {
  const { state } = replica;
  const members = state.members();
  const own = members.find((member) => member.id === replica.member);
  const { checkpointBytes, ...status } = replica.status();
  return {
    self: {
      ...status,
      imageBytes: checkpointBytes,
      id: replica.member,
      name: own?.name ?? '',
      version,
      nodeVersion: process.versions.node,
      clusterId: state.clusterId.toString(16).padStart(16, '0'),
      stateHash: state.stateHash(),
      featureLevel: state.featureLevel,
      levelHold: levelHold(state),
      liveBytes: state.liveBytes,
      memoryBytes: state.memoryBytes,
      memoryLimitBytes: state.memoryLimitBytes,
      outOfSpace: state.outOfSpace,
      addresses: own?.addresses ?? {},
    },
    members: members.map(({ id, name, addresses, learner, ...record }) => ({
      id,
      name,
      admin: addresses.admin ?? '',
      learner,
      version: record.version,
      featureLevel: record.featureLevel,
    })),
  };
}
