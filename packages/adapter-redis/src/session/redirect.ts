// Every member serves every key, so the Cluster port redirects only when it has lost its quorum.
// Redis answers CLUSTERDOWN then, but Lettuce and go-redis look for another node only after MOVED.
//
// The member cannot see whether the target serves, and node-redis hangs after a redirect to a dead
// one. So commands wait for the quorum until one has timed out. They go on waiting if the other
// members cannot have a majority, as when one is down for maintenance and a second one pauses.
import type { MemberId } from '@lockstep/model';
import { ELECTION_TIMEOUT_OPTION } from '@lockstep/state-machine';
import { resolveCommand } from '../commands/command-table.ts';
import type { ClientSession, SessionCommand } from '../local/client-session.ts';
import { keysOf } from '../state/command-keys.ts';
import type { Request } from '../wire/codec.ts';
import { NO_LEADER } from '../wire/errors.ts';
import { keySlot } from '../wire/key-slot.ts';
import { type ErrorReply, error } from '../wire/reply.ts';

/**
 * For each connection. Two members without a quorum may name each other, and rueidis follows any
 * number of redirects. CLUSTERDOWN ends that loop.
 */
const REDIRECTS_PER_SECOND = 16;

/**
 * A loss of the quorum shows one election timeout after its cause. A member that fell silent this
 * long before it showed was not cut off by that cause, and counts as down.
 */
const DOWN_ELECTIONS = 2;

const recent = new WeakMap<ClientSession, { readonly second: number; readonly count: number }>();

/** The reply that sends a command to another member, or undefined if the command runs here. */
export function redirect(
  session: ClientSession,
  spec: SessionCommand,
  request: Request,
): ErrorReply | undefined {
  const { server } = session;
  if (session.mode !== 'cluster' || !server.quorum.hasFailedRequest) return undefined;
  const { state } = server.replica;
  const key = keysOf(spec, request.argv(), (argv) => resolveCommand(argv, state.featureLevel))?.[0];
  const master = server.slotMap.shard(server)?.master;
  if (key === undefined || master === undefined || !mayServe(session, master.member))
    return undefined;
  if (countRedirect(session) > REDIRECTS_PER_SECOND) return NO_LEADER;
  return error(`MOVED ${keySlot(key)} ${master.host}:${master.port}`);
}

/** Whether that other member can belong to a majority which has gone on without this one. */
function mayServe({ server }: ClientSession, target: MemberId): boolean {
  const { replica, quorum } = server;
  const { peers, configuration } = replica.status();
  const downMs = quorum.loss.ms + DOWN_ELECTIONS * replica.state.option(ELECTION_TIMEOUT_OPTION);
  const up = peers.filter(({ silentMs = 0 }) => silentMs < downMs).map(({ id }) => id);
  const { voters } = configuration;
  return up.includes(target) && voters.filter((id) => up.includes(id)).length > voters.length / 2;
}

function countRedirect(session: ClientSession): number {
  const second = Math.floor(session.server.clock.monotonicMs() / 1000);
  const before = recent.get(session);
  const count = before?.second === second ? before.count + 1 : 1;
  recent.set(session, { second, count });
  return count;
}
