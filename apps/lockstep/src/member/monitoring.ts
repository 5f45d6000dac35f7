import { performance } from 'node:perf_hooks';
import { ClusterMonitor, type ClusterMonitorOptions, type Instruments } from '@lockstep/admin';
import type { Replica } from '@lockstep/replica';
import type { Logger } from 'pino';
import type { Security } from '../settings/security.ts';
import { releaseOf } from '../version.ts';
import { certificateFiles } from './certificate-files.ts';
import { hex64 } from './initial-cluster.ts';
import { nodeClock } from './node-ports.ts';
import { tokenFingerprints } from './token-check.ts';

/** Starts the member's cluster monitor, whose events go to the log. */
export function startMonitor(
  replica: Replica,
  instruments: Instruments,
  security: Security,
  log: Logger,
  bridges: NonNullable<ClusterMonitorOptions['bridges']>,
): ClusterMonitor {
  return new ClusterMonitor({
    replica,
    clock: nodeClock,
    instruments,
    certificates: () => certificateFiles(security),
    peersSecured: security.peers !== undefined,
    adminTokens: () => tokenFingerprints(security.adminToken, hex64(replica.state.clusterId)),
    releaseOf,
    bridges,
    busyMs: () => performance.eventLoopUtilization().active,
    onEvent: ({ kind, level, text }, fields) => log[level]({ event: kind, ...fields }, text),
  });
}
