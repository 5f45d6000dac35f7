// For work outside the hot paths, where a promise costs nothing that matters.
import type { ClusterTimeMs } from '@lockstep/model';
import type { CommandOutcome } from '@lockstep/state-machine';
import type { Caller, Replica } from './contract.ts';

/** Waits for a read index, and resolves to the cluster time. */
export function caughtUp(replica: Replica): Promise<ClusterTimeMs> {
  return new Promise((resolve, failed) => {
    replica.readIndex({
      reached: ({ clusterMs }) => resolve(Math.max(clusterMs, replica.state.time)),
      failed,
    });
  });
}

export function submitted(
  replica: Replica,
  command: Uint8Array,
  caller?: Caller,
): Promise<CommandOutcome> {
  return new Promise((applied, failed) => replica.submit(command, { applied, failed, caller }));
}
