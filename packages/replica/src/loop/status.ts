import { NO_MEMBER } from '@lockstep/model';
import type { ReplicaStatus } from '../contract.ts';
import type { Loop } from './loop.ts';

export function statusOf(loop: Loop): ReplicaStatus {
  const { machine, forwarder, log } = loop;
  const raft = loop.raft.status();
  const { voters, votersOutgoing, learners } = raft.configuration;
  const members = [...new Set([...voters, ...votersOutgoing, ...learners])];
  const others = members.filter((id) => id !== raft.id).sort((a, b) => a - b);
  const progress = new Map(raft.peers.map((peer) => [peer.id, peer]));
  return {
    member: raft.id,
    incarnation: forwarder.incarnation,
    role: raft.role,
    leader: raft.leader,
    term: raft.term,
    lastIndex: raft.lastIndex,
    lastTerm: raft.lastTerm ?? 0,
    commitIndex: raft.commit,
    appliedIndex: machine.appliedIndex,
    revision: machine.revision,
    logBytes: log.sizeBytes,
    imageBytes: machine.liveBytes,
    pendingCommands: forwarder.pending.count,
    health: healthOf(loop),
    diskFull: loop.trust.outOfSpace,
    stalledMs: loop.progress.stalledMs(machine),
    scrub: loop.scrubber.status,
    configuration: raft.configuration,
    peers: others.map((id) => ({
      id,
      connected: loop.isLinked(id),
      caughtUp: loop.membership.catchUp.has(id),
      match: progress.get(id)?.match ?? 0,
      state: progress.get(id)?.state ?? 'unknown',
      snapshotBytes: loop.snapshots?.sentBytes(id),
    })),
  };
}

function healthOf(loop: Loop): string {
  const { trust, checkpointLost, pausedFor } = loop;
  if (loop.stopped) return 'stopped';
  if (pausedFor !== undefined) return `log is being repaired: ${pausedFor.missing}`;
  if (!trust.mayVote) return 'damaged log';
  if (checkpointLost) return 'image is being replaced';
  if (loop.scrubber.checkpointDamage !== '')
    return `damaged image: ${loop.scrubber.checkpointDamage}`;
  if (trust.outOfSpace) return 'out of space';
  const stalledMs = loop.progress.stalledMs(loop.machine);
  if (stalledMs === 0) return 'ok';
  if (loop.raft.leader === NO_MEMBER) return 'no leader';
  return `no write was committed for ${Math.floor(stalledMs / 1000)} s`;
}
