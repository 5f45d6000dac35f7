import { type ClusterMonitor, Instruments, LockMonitor } from '@lockstep/admin';
import type { Journal } from '@lockstep/journal';
import { observeLimitRefusals } from '@lockstep/listener';
import { lateOutcomes } from '@lockstep/model';
import type { CreateEngine, MemberReplica } from '@lockstep/replica';
import { memberAccess } from '../../../adapters/access.ts';
import { followAccess } from '../../../adapters/access-policy.ts';
import { etcdAddressAlarms } from '../../../adapters/etcd-address.ts';
import { plainPortAlarms } from '../../../adapters/plain-ports.ts';
import type { PreparedAdapter } from '../../../adapters/registration.ts';
import { failureCheck } from '../../../member/apply-failure.ts';
import type { BootstrapGate } from '../../../member/bootstrap-gate.ts';
import { type MemberData, openMemberData } from '../../../member/data.ts';
import { openJournal } from '../../../member/history.ts';
import { overruledFlags } from '../../../member/initial-cluster.ts';
import { lateReport } from '../../../member/late-report.ts';
import { LimitReport } from '../../../member/limit-report.ts';
import { startMonitor } from '../../../member/monitoring.ts';
import { nodeClock } from '../../../member/node-ports.ts';
import { openMember } from './open-member.ts';
import { openPeers, type Peers } from './peers.ts';
import type { Start } from './start.ts';

/** A member whose data has loaded. Its client ports are still closed. */
export interface Loaded {
  readonly data: MemberData;
  readonly journal: Journal;
  readonly peers: Peers;
  readonly replica: MemberReplica;
  /** In the order of the adapters. */
  readonly prepared: readonly PreparedAdapter[];
  readonly instruments: Instruments;
  readonly locks: LockMonitor;
  readonly monitor: ClusterMonitor;
  readonly loadMs: number;
}

/** Opens the data directory, the peer port and the replica, and begins to monitor them. */
export async function loadMember(
  start: Start,
  gate: BootstrapGate,
  createEngine: CreateEngine,
): Promise<Loaded> {
  const { settings, zoo, adapters, defaultPorts, security, log, warn } = start;
  const limits = new LimitReport(nodeClock, warn);
  observeLimitRefusals(limits.refused);
  lateOutcomes.observer = lateReport(nodeClock, warn);
  const instruments = new Instruments();
  const prepared = adapters.map((one) =>
    one.prepare({ settings, instruments, meter: instruments.meterOf(one.adapter.name), zoo, log }),
  );
  const say = (text: string): void => log.info(text);
  const data = await openMemberData(settings, say, security, instruments, gate);
  security.localSecret?.write();
  await defaultPorts?.rememberTaken(warn);
  const journal = await openJournal(settings, data, log);
  const { initial } = data;
  const peers = await openPeers(start, data, instruments);
  let events: ClusterMonitor | undefined;
  const loadingAtMs = nodeClock.monotonicMs();
  const observer = prepared.find((one) => one.observer !== undefined)?.observer;
  const replica = await openMember(settings, initial, data, peers.mesh, log, adapters, {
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
  start.loaded.replica = replica;
  followAccess(replica, start.access);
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
  return { data, journal, peers, replica, prepared, instruments, locks, monitor, loadMs };
}
