import { isLateGrpcJsResponse } from '@lockstep/adapter-etcd';
import { dismissCrowd } from '@lockstep/listener';
import { watchUnprotectedPorts } from '../../../adapters/authentication.ts';
import { workOf } from '../../../member/drain.ts';
import { hintPeerAddresses } from '../../../member/ensemble.ts';
import { watchMembership } from '../../../member/membership-check.ts';
import { nodeClock } from '../../../member/node-ports.ts';
import type { Closable, Server } from '../../../member/shutdown.ts';
import { stopOnSignal } from '../../../member/shutdown.ts';
import { SpaceMonitor } from '../../../member/space-monitor.ts';
import { OptionSeeding } from '../../../settings/option-seeds.ts';
import { electionMsOf } from './consensus-settings.ts';
import type { Running } from './context.ts';
import { die } from './fatal.ts';
import type { Loaded } from './load.ts';
import type { OpenPorts } from './ports.ts';
import type { Start } from './start.ts';

/** Starts the member's background work, and returns it in the order in which it is stopped. */
export function startDuties(
  { settings, zoo, adapters, defaultPorts, seeds, memoryLimit, security, log }: Start,
  { data, peers, replica, prepared, monitor }: Loaded,
  { context, backup, startWait }: Running,
): Closable[] {
  const { initial } = data;
  const background = prepared.flatMap((one) => one.startBackground?.(context) ?? []);
  background.push(hintPeerAddresses(replica, initial), startWait);
  if (backup !== undefined) background.push(backup);
  const seeding = new OptionSeeding(replica, nodeClock, seeds);
  const membership = watchMembership({
    replica,
    initial,
    dataDirectory: data.directory.identity.uuid,
    intervalMs: electionMsOf(settings),
    credentials: security.peers,
    describe: () => peers.describe()!,
    ended: (reason) => die(reason, log),
    heard: peers.known.heard,
  });
  monitor.addCheck(membership.alarms);
  const openness = watchUnprotectedPorts(adapters, context, zoo, defaultPorts?.unnamed ?? []);
  const space = new SpaceMonitor(replica, nodeClock, log, memoryLimit);
  return [...background, seeding, membership, openness, space, monitor];
}

/** Shuts the member down in order at SIGINT or SIGTERM, and at once at an uncaught exception. */
export function handleStops(
  { settings, adapters, defaultPorts, log, warn }: Start,
  { data, journal, replica }: Loaded,
  { protocols, admin }: OpenPorts,
  duties: readonly Closable[],
): void {
  const open: Server[] = [...protocols.map((one) => one.open), admin].filter(
    (one) => one !== undefined,
  );
  const release = (): Promise<void> => journal.flush().then(() => data.release());
  stopOnSignal(
    {
      servers: open,
      leaderServers: protocols.flatMap((one, i) =>
        one.open && adapters[i]!.followsLeader?.(settings) ? [one.open] : [],
      ),
      duties,
      replica,
      work: workOf(replica, open),
      dismissCrowd(done) {
        const hasOthers = replica.inContact && replica.state.members().length > 1;
        if (hasOthers) dismissCrowd(nodeClock, done);
        else done();
      },
      release,
    },
    log,
  );
  process.on('uncaughtException', (error) => {
    // A port that opens with the start gate throws here if it was taken meanwhile.
    if (!isLateGrpcJsResponse(error) && !defaultPorts?.tolerates(error, warn)) die(error, log);
  });
}
