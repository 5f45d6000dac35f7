import { NO_MEMBER } from '@lockstep/model';
import type { ReplicaStatus } from '../contract.ts';
import { membersOf } from '../membership/next-configuration.ts';
import type { Parts } from './parts.ts';

export function statusOf(parts: Parts): ReplicaStatus {
  const { machine, forwarder, log } = parts;
  const engine = parts.engine.status();
  const members = [...membersOf(engine.configuration)];
  const others = members.filter((id) => id !== engine.id).sort((a, b) => a - b);
  const progress = new Map(engine.peers.map((peer) => [peer.id, peer]));
  const nowMs = parts.options.clock.monotonicMs();
  return {
    member: engine.id,
    incarnation: forwarder.incarnation,
    role: engine.role,
    leader: engine.leader,
    term: engine.term,
    lastIndex: engine.lastIndex,
    lastTerm: engine.lastTerm ?? 0,
    commitIndex: engine.commit,
    appliedIndex: machine.appliedIndex,
    revision: machine.revision,
    logBytes: log.sizeBytes,
    checkpointBytes: machine.liveBytes,
    pendingCommands: forwarder.pending.count,
    health: healthOf(parts),
    diskFull: parts.trust.outOfSpace,
    diskStuck: parts.leaderHealth.isDiskStuck,
    stalledMs: parts.progress.stalledMs(machine),
    scrub: parts.scrubber.status,
    configuration: engine.configuration,
    peers: others.map((id) => ({
      id,
      connected: parts.isLinked(id),
      ip: parts.links.get(id)?.ip,
      silentMs: nowMs - parts.contact.heardMs(id),
      caughtUp: parts.membership.catchUp.has(id),
      match: progress.get(id)?.match ?? 0,
      state: progress.get(id)?.state ?? 'unknown',
      snapshotBytes: parts.snapshots.sentBytes(id),
    })),
  };
}

function healthOf(parts: Parts): string {
  const { trust, checkpointLost, pausedFor } = parts;
  if (parts.stopped) return 'stopped';
  if (pausedFor !== undefined) return `log is being repaired: ${pausedFor.missing}`;
  if (!trust.mayVote) return 'damaged log';
  if (checkpointLost) return 'checkpoint is being replaced';
  if (parts.scrubber.checkpointDamage !== '')
    return `damaged checkpoint: ${parts.scrubber.checkpointDamage}`;
  if (trust.outOfSpace) return 'out of space';
  const stalledMs = parts.progress.stalledMs(parts.machine);
  if (stalledMs === 0) return 'ok';
  if (parts.engine.leader === NO_MEMBER) return 'no leader';
  return `no write was committed for ${Math.floor(stalledMs / 1000)} s`;
}
