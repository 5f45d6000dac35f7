import { chmodSync, existsSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { isLateGrpcJsResponse } from '@lockstep/adapter-etcd';
import {
  type ClusterMonitor,
  clusterMetrics,
  Instruments,
  LockHistory,
  LockMonitor,
  type MeasuredProtocol,
  Metrics,
  protocolMetrics,
  serveStartupProbes,
} from '@lockstep/admin';
import {
  AcceptFirst,
  countRefusal,
  dismissCrowd,
  endpointOf,
  isSecured,
  observeAccepts,
  observeLimitRefusals,
  observeTakenAddresses,
  restrictTrust,
  StartGate,
} from '@lockstep/listener';
import { type FileError, LockstepError, lateOutcomes, REQUEST_TIMEOUT_MS } from '@lockstep/model';
import { createRaft } from '@lockstep/raft';
import {
  type CreateEngine,
  isLedByAnother,
  levelRefusal,
  type MemberReplica,
  memberName,
  openReplica,
  peerRefusal,
  type ReplicaOptions,
} from '@lockstep/replica';
import { memberDirectoryOf } from '@lockstep/replica/node';
import {
  createStateMachine,
  ELECTION_TIMEOUT_OPTION,
  encodeCheckHash,
  encodeHello,
  encodeSetOption,
  FEATURE_LEVEL,
  FEATURE_LEVEL_OLDEST,
  failedStepOf,
} from '@lockstep/state-machine';
import { openWal } from '@lockstep/storage';
import { type Mesh, type MeshOptions, openMesh } from '@lockstep/transport';
import type { Logger } from 'pino';
import { memberAccess } from '../../adapters/access.ts';
import { startAccessPolicy } from '../../adapters/access-policy.ts';
import { adminAccess, openAdmin } from '../../adapters/admin.ts';
import { watchUnprotectedPorts } from '../../adapters/authentication.ts';
import { etcdAddressAlarms } from '../../adapters/etcd-address.ts';
import { plainPortAlarms } from '../../adapters/plain-ports.ts';
import type { Port } from '../../adapters/port.ts';
import type { Registration } from '../../adapters/registration.ts';
import { ADAPTERS, portsOf, publishedAddresses } from '../../adapters/registry.ts';
import { startAuthentication } from '../../adapters/tenants.ts';
import { EXIT_CODES, exitCodeOf } from '../../exit-code.ts';
import {
  failureCheck,
  failureText,
  pauseMsAfter,
  readFailure,
  recordFailure,
  stackWithoutValues,
} from '../../member/apply-failure.ts';
import { prepareBackup } from '../../member/backup.ts';
import { BootstrapGate } from '../../member/bootstrap-gate.ts';
import { compileEarly } from '../../member/compile-early.ts';
import { type MemberData, openMemberData } from '../../member/data.ts';
import { workOf } from '../../member/drain.ts';
import { hintPeerAddresses, warnOfEditedList } from '../../member/ensemble.ts';
import { expectedBackupCheck } from '../../member/expected-backup.ts';
import { checkForForeignData } from '../../member/foreign-data.ts';
import { allocateYoung, boundHeapGrowth } from '../../member/heap-growth.ts';
import { openJournal } from '../../member/history.ts';
import { ignoredFlagCheck } from '../../member/ignored-flags.ts';
import {
  configurationOf,
  hex64,
  type InitialCluster,
  overruledFlags,
} from '../../member/initial-cluster.ts';
import { describeCluster, describeToNonMember } from '../../member/introduction.ts';
import { KnownAddresses } from '../../member/known-addresses.ts';
import { lateReport } from '../../member/late-report.ts';
import { LimitReport } from '../../member/limit-report.ts';
import { openMemberLog } from '../../member/member-log.ts';
import { watchMembership } from '../../member/membership-check.ts';
import { startMonitor } from '../../member/monitoring.ts';
import { isMoved, refuseOutdatedMove, reportDifferentMoves } from '../../member/moved.ts';
import { nodeClock, nodeRandom, nodeScheduler } from '../../member/node-ports.ts';
import { isOutdatedNode, outdatedNodeText } from '../../member/outdated-node.ts';
import { recordRejection } from '../../member/rejection.ts';
import { restoredStart } from '../../member/revision-floor.ts';
import type { Server } from '../../member/shutdown.ts';
import { stopOnSignal } from '../../member/shutdown.ts';
import { memoryLimitOf, SpaceMonitor } from '../../member/space-monitor.ts';
import { openWhenCaughtUp } from '../../member/start-wait.ts';
import { notifySystemd } from '../../member/systemd.ts';
import { restrictUmask } from '../../member/umask.ts';
import { checkUpdatedList } from '../../member/updated-list.ts';
import { checkZooCfg } from '../../member/zoo-mistakes.ts';
import type { DefaultPorts } from '../../settings/default-ports.ts';
import { OptionSeeding, optionSeeds } from '../../settings/option-seeds.ts';
import {
  addressesOf,
  formatAddress,
  isSocket,
  parseAddress,
  parseDuration,
  parseList,
} from '../../settings/option-value.ts';
import { listenAddressesOf, openSecurity } from '../../settings/security.ts';
import { ownPeerListener, type Settings } from '../../settings/settings.ts';
import type { ZooCfg } from '../../settings/zoo-cfg.ts';
import { VERSION } from '../../version.ts';

/** An inconsistency or a disk failure: the member must not be restarted blindly. */
const EXIT_FATAL = EXIT_CODES.fatal.code;

interface RunningMember {
  readonly replica: MemberReplica;
  readonly protocols: readonly MeasuredProtocol[];
  readonly admin: Server | undefined;
}

/** Runs one member until SIGINT or SIGTERM. `notes` go to its log. Rejects when it cannot start. */
export async function serve(
  settings: Settings,
  notes: readonly string[] = [],
  zoo?: ZooCfg,
  adapters: readonly Registration[] = ADAPTERS,
  createEngine: CreateEngine = createRaft,
  defaultPorts?: DefaultPorts,
): Promise<RunningMember> {
  const umask = restrictUmask();
  boundHeapGrowth();
  allocateYoung();
  const log = openMemberLog(settings);
  const warn = (text: string): void => log.warn(text);
  function withoutPort(error: unknown): undefined {
    if (!defaultPorts?.tolerates(error, warn)) throw error;
  }
  const seeds = new Map([...optionSeeds(settings), ...(zoo?.seeds ?? [])]);
  for (const note of notes) log.warn(note);
  observeTakenAddresses(warn);
  const { node } = process.versions;
  if (isOutdatedNode(node)) log.warn(outdatedNodeText('This member', node));
  await checkZooCfg(settings, zoo);
  const memoryLimit = memoryLimitOf(settings, log);
  checkForForeignData(settings, zoo, warn);
  await refuseOutdatedMove(settings['data-dir'], warn);
  const archive = await prepareBackup(settings, log);
  const security = openSecurity(settings, log, zoo?.keyStores);
  const namesAdministrators = security.namesAdministrators === true;
  restrictTrust(namesAdministrators);
  let member: MemberReplica | undefined;
  const unnamedPorts = defaultPorts?.unnamed ?? [];
  const access = startAccessPolicy(
    { adapters, settings, zoo, namesAdministrators, unnamedPorts },
    () => member,
    warn,
  );
  const [admin] = listenAddressesOf(settings, 'listen-admin', security);
  const gate = new BootstrapGate(settings, warn, archive?.highest);
  const failure = readFailure(settings['data-dir']);
  const failed = failure && failureText(settings['data-dir'], failure);
  const waiting = {
    ...adminAccess({ settings, security, log }),
    route: gate.route,
    reason: () => gate.refusal ?? failed,
  };
  const closeProbes =
    admin && (await serveStartupProbes(admin.address, admin.credentials, waiting));
  const pauseMs = pauseMsAfter(failure);
  if (pauseMs > 0) {
    log.error(`Waiting ${pauseMs / 1000} s before the next attempt: ${failed}`);
    await delay(pauseMs);
  }
  const limits = new LimitReport(nodeClock, warn);
  observeLimitRefusals(limits.refused);
  lateOutcomes.observer = lateReport(nodeClock, warn);
  const instruments = new Instruments();
  const prepared = adapters.map((one) =>
    one.prepare({ settings, instruments, meter: instruments.meterOf(one.adapter.name), zoo, log }),
  );
  const say = (text: string): void => log.info(text);
  const data = await openMemberData(settings, say, security.peers, instruments, gate);
  await defaultPorts?.rememberTaken(warn);
  const journal = await openJournal(settings, data, log);
  const { initial } = data;
  const { restoredIndex, restoredFloor } = data.directory.identity;
  const floor = restoredIndex === 0 ? restoredFloor : undefined;
  const refusal: PeerCheck = (theirs, isPeer) =>
    member === undefined
      ? isPeer
        ? undefined
        : `member ${theirs.member} is not known here yet`
      : (levelRefusal(member.state.featureLevel, theirs, memberName(member.state, theirs.member)) ??
        peerRefusal(member.state, theirs, isPeer, isLedByAnother(member, theirs.member)));
  const describe = () =>
    member === undefined
      ? null
      : { ...describeCluster(member, hex64(initial.clusterId), initial.token), floor };
  const known = new KnownAddresses(initial);
  const mesh = await openMemberMesh(settings, initial, data, log, {
    verify: refusal,
    nameOf: (id) => member && memberName(member.state, id),
    describe,
    describeToNonMember: (why) => describeToNonMember(describe(), why),
    addresses: () => known.all(member?.state.members() ?? [], member?.state.removedMembers() ?? []),
    credentials: security.peers,
    traffic: instruments,
  });
  let events: ClusterMonitor | undefined;
  const loadingAtMs = nodeClock.monotonicMs();
  const observer = prepared.find((one) => one.observer !== undefined)?.observer;
  const replica = await openMember(settings, initial, data, mesh, log, adapters, {
    observer,
    createEngine,
    log: (text, topic) => (topic && events ? events.record(topic, 'info', text) : log.info(text)),
  });
  const locks = new LockMonitor(
    replica,
    adapters.map(({ adapter }) => adapter),
    journal,
  );
  const loadMs = nodeClock.monotonicMs() - loadingAtMs;
  member = replica;
  instruments.labelOf = (peer) => {
    const record = replica.state.members().find(({ id }) => id === peer);
    return record === undefined ? String(peer) : record.etcdId.toString(16);
  };
  const own = replica.state.members().find(({ id }) => id === replica.member);
  for (const line of overruledFlags(settings, initial, own?.peerAddress)) log.warn(line);
  const monitor = startMonitor(replica, instruments, security, log, {
    extensions: adapters.map(({ adapter }) => adapter.extension),
    access: () => memberAccess(adapters, settings, replica.state, zoo),
  });
  events = monitor;
  monitor.addCheck(() => limits.alarms(monitor.nameOf(replica.member)));
  monitor.addCheck(failureCheck(data.path, () => replica.state.appliedIndex));
  const portAlarms = [...plainPortAlarms(settings, zoo), ...etcdAddressAlarms(settings)];
  monitor.addCheck(() => portAlarms);
  const keyspaces = adapters
    .flatMap(({ adapter }) => adapter.keys ?? [])
    .map((one) => one.keyspace);
  const backup = archive?.start(replica, monitor, keyspaces);
  const metrics = new Metrics(replica, instruments, nodeClock);
  const isProtected = (): boolean =>
    namesAdministrators ||
    // Until it has joined, the member does not know whether the cluster has users.
    !replica.joined ||
    isSecured(access());
  checkUpdatedList(settings, initial, replica, ({ isRefused, text }) => {
    if (!isRefused) return log.warn(text);
    log.error(`stopped: ${text}`);
    process.exit(EXIT_CODES.usage.code);
  });
  void reportDifferentMoves(initial, security.peers, (text) => log.error(text));
  const startGate = new StartGate();
  const startWait = openWhenCaughtUp({
    gate: startGate,
    replica,
    clock: nodeClock,
    electionMs: electionMsOf(settings),
    warn,
  });
  const context = {
    startGate,
    isProtected,
    access,
    audit: monitor.audit,
    settings,
    zoo,
    security,
    protocols: adapters.map(({ adapter }) => adapter.name),
    replica,
    metrics,
    monitor,
    history: new LockHistory(locks, monitor, say),
    log,
    loadMs,
  };
  const authentication = startAuthentication(adapters, context);
  await closeProbes?.();
  const protocols: MeasuredProtocol[] = [];
  for (const [i, { adapter }] of adapters.entries()) {
    const meter = instruments.meterOf(adapter.name);
    protocols.push({ adapter, meter, open: await prepared[i]!.open(context).catch(withoutPort) });
  }
  shareSockets(settings, umask);
  metrics.include([...protocolMetrics(replica, protocols), ...clusterMetrics(monitor, data.path)]);
  const adminServer = await openAdmin(context, adapters, protocols).catch(withoutPort);
  const open: Server[] = [...protocols.map((one) => one.open), adminServer].filter(
    (one) => one !== undefined,
  );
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
    describe: () => describe()!,
    ended: (reason) => die(reason, log),
    heard: known.heard,
  });
  monitor.addCheck(membership.alarms);
  const openness = watchUnprotectedPorts(adapters, context, zoo, unnamedPorts);
  const space = new SpaceMonitor(replica, nodeClock, log, memoryLimit);
  const release = (): Promise<void> => journal.flush().then(() => data.release());
  stopOnSignal(
    {
      servers: open,
      leaderServers: protocols.flatMap((one, i) =>
        one.open && adapters[i]!.followsLeader?.(settings) ? [one.open] : [],
      ),
      duties: [...background, seeding, authentication, membership, openness, space, monitor],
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
  compileEarly();
  const ports = (): Port[] =>
    portsOf(settings, adapters).filter(({ name }) => !defaultPorts?.isTaken(name));
  announceWhenReady(settings, initial, ports, replica, log, () => {
    // The gate also opens without a quorum, but a rolling restart must not go on then.
    startGate.whenOpen(() => notifySystemd(log));
    monitor.addCheck(ignoredFlagCheck(settings.name, seeds, () => replica.state.options()));
    monitor.addCheck(expectedBackupCheck(settings.name, replica, backup !== undefined));
  });
  return { replica, protocols, admin: adminServer };
}

/** As in etcd, the operator's umask says who may open a Unix socket. */
function shareSockets(settings: Settings, umask: number): void {
  for (const { listen } of portsOf(settings)) {
    for (const endpoint of addressesOf(listen).filter(isSocket).map(endpointOf)) {
      if ('path' in endpoint && existsSync(endpoint.path)) chmodSync(endpoint.path, 0o777 & ~umask);
    }
  }
}

type PeerCheck = NonNullable<MeshOptions['verify']>;

function openMemberMesh(
  settings: Settings,
  initial: InitialCluster,
  data: MemberData,
  log: Logger,
  identity: Pick<
    MeshOptions,
    | 'verify'
    | 'describe'
    | 'describeToNonMember'
    | 'addresses'
    | 'credentials'
    | 'traffic'
    | 'nameOf'
  >,
): Promise<Mesh> {
  const own = ownPeerListener(settings);
  const [listen, ...listenAlso] = [...new Set([own, ...parseList(settings['listen-peer'])])].map(
    (text) => formatAddress(parseAddress(text)!),
  );
  return new Promise((resolve, reject) => {
    openMesh(
      {
        listen: listen!,
        listenAlso,
        cluster: hex64(initial.clusterId),
        member: initial.self.id,
        incarnation: data.incarnation,
        dataDirectory: data.directory.identity.uuid,
        levels: {
          oldest: FEATURE_LEVEL_OLDEST,
          newest: FEATURE_LEVEL,
          held: heldLevelOf(settings),
        },
        dialPatienceMs: electionMsOf(settings),
        ...identity,
        log: (text) => log.debug(text),
        refused: (text) => log.warn(text),
      },
      (error, mesh) => (error === undefined ? resolve(mesh) : reject(error)),
    );
  });
}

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

function announceWhenReady(
  settings: Settings,
  { members }: InitialCluster,
  ports: () => readonly Port[],
  replica: MemberReplica,
  log: Logger,
  ready: () => void,
): void {
  if (members.length > 1) {
    const names = members
      .filter(({ observer }) => !observer)
      .map(({ name }) => name)
      .join(', ');
    log.info(`${settings.name} started; it serves once a majority of ${names} is up`);
  }
  let hasFailed = false;
  const ask = (): void =>
    replica.readIndex({
      reached: () => {
        const open = ports()
          .filter(({ listen }) => listen !== 'none')
          .map(({ name, listen }) => `${name} ${listen}`);
        log.info(`${settings.name} is ready: ${open.join(', ')}, pid ${process.pid}`);
        reportMismatch(settings, replica, log);
        reportPassedHold(settings, replica, log);
        warnOfEditedList(settings, replica, log);
        ready();
      },
      failed: (error) => {
        if (error.code === 'STOPPING') return;
        // The monitor raises the alarm if this lasts.
        if (!hasFailed) log.info(`${settings.name} is not ready: ${error.message}; ${error.hint}`);
        hasFailed = true;
        setTimeout(ask, 1000);
      },
    });
  ask();
}

/** The flag sets the cluster option only at bootstrap. Afterwards the cluster's value applies. */
function reportMismatch(settings: Settings, replica: MemberReplica, log: Logger): void {
  const own = parseDuration(settings['election-timeout']);
  const ofCluster = replica.state.option(ELECTION_TIMEOUT_OPTION);
  if (own !== undefined && Math.round(own) === ofCluster) return;
  log.warn(`--election-timeout is ${own} ms here, but the cluster's leases use ${ofCluster} ms`);
}

function reportPassedHold(settings: Settings, { state }: MemberReplica, log: Logger): void {
  const held = heldLevelOf(settings);
  if (held === undefined || held >= state.featureLevel) return;
  log.warn(
    `--max-feature-level is ${held}, but the cluster is already at ${state.featureLevel}. ` +
      'The level is never lowered, so you can remove the flag.',
  );
}

const heldLevelOf = (settings: Settings): number | undefined =>
  Number(settings['max-feature-level']) || undefined;

const electionMsOf = (settings: Settings): number =>
  parseDuration(settings['election-timeout']) ?? 1000;

/** Logs the reason and exits at once, without an orderly shutdown. */
function die(error: Error, log: Logger): never {
  // Another process can take a port that stays closed while the member starts.
  const isPortTaken = error instanceof LockstepError && error.code === 'ADDRESS_IN_USE';
  const code = isPortTaken ? 1 : exitCodeOf(error);
  const expected = error instanceof LockstepError && code !== undefined;
  const reason = expected ? `${error.message}; ${error.hint}` : (error.stack ?? error.message);
  log.error(`stopped: ${reason}`);
  process.exit(code ?? EXIT_FATAL);
}
