import { AcceptFirst, countRefusal, observeAccepts } from '@lockstep/listener';
import { type FileError, REQUEST_TIMEOUT_MS } from '@lockstep/model';
import { createRaft } from '@lockstep/raft';
import { type MemberReplica, openReplica, type ReplicaOptions } from '@lockstep/replica';
import { memberDirectoryOf } from '@lockstep/replica/node';
import {
  createStateMachine,
  ELECTION_TIMEOUT_OPTION,
  encodeCheckHash,
  encodeHello,
  encodeSetOption,
  FEATURE_LEVEL,
  failedStepOf,
} from '@lockstep/state-machine';
import { openWal } from '@lockstep/storage';
import type { Mesh } from '@lockstep/transport';
import type { Logger } from 'pino';
import type { Registration } from '../../../adapters/registration.ts';
import { publishedAddresses } from '../../../adapters/registry.ts';
import { failureText, recordFailure, stackWithoutValues } from '../../../member/apply-failure.ts';
import type { MemberData } from '../../../member/data.ts';
import { configurationOf, hex64, type InitialCluster } from '../../../member/initial-cluster.ts';
import { isMoved } from '../../../member/moved.ts';
import { nodeClock, nodeRandom, nodeScheduler } from '../../../member/node-ports.ts';
import { recordRejection } from '../../../member/rejection.ts';
import { restoredStart } from '../../../member/revision-floor.ts';
import { parseDuration } from '../../../settings/option-value.ts';
import type { Settings } from '../../../settings/settings.ts';
import { VERSION } from '../../../version.ts';
import { electionMsOf, heldLevelOf } from './consensus-settings.ts';
import { die, EXIT_FATAL } from './fatal.ts';

/** Opens the replica on this member's log, checkpoints and peer port. */
export function openMember(
  settings: Settings,
  initial: InitialCluster,
  data: MemberData,
  mesh: Mesh,
  log: Logger,
  adapters: readonly Registration[],
  chosen: Partial<Pick<ReplicaOptions, 'observer' | 'log' | 'createEngine'>>,
): Promise<MemberReplica> {
  const { self, members, clusterId, ids } = initial;
  const electionMs = electionMsOf(settings);
  const bootstrap = { clusterId, members, options: {} };
  const others = members.filter((member) => member.id !== self.id);
  const extensions = adapters.map(({ adapter }) => adapter.extension);
  const joins = ids !== undefined;
  const { restoredIndex, restoredAbove, restoredFloor, localUndone } = data.directory.identity;
  const scheduler = new AcceptFirst({ clock: nodeClock, scheduler: nodeScheduler });
  observeAccepts(scheduler.accepted);
  return new Promise((resolve, reject) => {
    openReplica(
      {
        identity: { cluster: hex64(clusterId), member: self.id },
        incarnation: data.incarnation,
        // A joining member does not vote until the leader promotes it.
        bootstrap: configurationOf(joins ? others : members),
        joins,
        peers: others.map(({ id, dialAddress }) => ({ id, address: dialAddress })),
        clock: nodeClock,
        random: nodeRandom,
        scheduler,
        createEngine: createRaft,
        network: mesh,
        openLog: openWal(data.fileSystem, {
          scheduler: nodeScheduler,
          clock: nodeClock,
          directory: data.directory.identity.log ?? 'wal',
          owner: data.directory,
        }),
        checkpoints: data.checkpoints,
        directory: memberDirectoryOf(data.directory),
        createStateMachine: (sink) =>
          createStateMachine({ extensions, image: sink, bootstrap, localUndone }),
        hello: (incarnation) =>
          encodeHello({
            member: self.id,
            incarnation,
            name: self.name,
            version: VERSION,
            featureLevel: FEATURE_LEVEL,
            heldLevel: heldLevelOf(settings),
            dataDirectory: data.directory.identity.uuid,
            addresses: publishedAddresses(settings, adapters),
          }),
        formation: [encodeSetOption(ELECTION_TIMEOUT_OPTION.name, Math.round(electionMs))],
        ...(restoredIndex !== undefined && {
          restored: {
            ...restoredStart(restoredIndex, log, restoredAbove, restoredFloor),
            isUrgent: isMoved(initial),
          },
        }),
        featureLevel: FEATURE_LEVEL,
        heldLevel: heldLevelOf(settings),
        hashCheck: encodeCheckHash,
        heartbeatMs: parseDuration(settings['heartbeat-interval']) ?? 100,
        electionMs,
        requestTimeoutMs: parseDuration(settings['request-timeout']) ?? REQUEST_TIMEOUT_MS,
        ...chosen,
        onOverload: () => countRefusal('open-requests'),
        onFatal: (error) => {
          recordRejection(data.path, data.directory.identity, error);
          const step = failedStepOf(error);
          if (step === undefined) die(error, log);
          const failure = recordFailure(data.path, data.directory.identity, step);
          log.error(stackWithoutValues(error));
          log.error(`stopped: ${failureText(data.path, failure)}`);
          process.exit(EXIT_FATAL);
        },
      },
      (error, replica) => (error === undefined ? resolve(replica) : reject(describe(error))),
    );
  });
}

const describe = (error: Error | FileError): Error =>
  error instanceof Error ? error : new Error(`${error.code}: ${error.message}`);
