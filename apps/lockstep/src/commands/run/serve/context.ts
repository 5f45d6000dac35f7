import { LockHistory, Metrics } from '@lockstep/admin';
import { restrictsAdministration, StartGate } from '@lockstep/listener';
import type { MemberContext } from '../../../adapters/registration.ts';
import { EXIT_CODES } from '../../../exit-code.ts';
import { reportDifferentMoves } from '../../../member/moved.ts';
import { nodeClock } from '../../../member/node-ports.ts';
import type { Closable } from '../../../member/shutdown.ts';
import { openWhenCaughtUp } from '../../../member/start-wait.ts';
import { checkUpdatedList } from '../../../member/updated-list.ts';
import { electionMsOf } from './consensus-settings.ts';
import type { Loaded } from './load.ts';
import type { Start } from './start.ts';

export interface Running {
  readonly context: MemberContext;
  readonly backup: Closable | undefined;
  /** Opens the context's start gate once the member has caught up. */
  readonly startWait: Closable;
}

/** Starts what the adapters and the admin port use, and gathers it for them. */
export function startContext(start: Start, loaded: Loaded): Running {
  const { settings, zoo, adapters, archive, security, access, log, warn } = start;
  const { replica, instruments, locks, monitor, loadMs } = loaded;
  const { initial } = loaded.data;
  const keyspaces = adapters
    .flatMap(({ adapter }) => adapter.keys ?? [])
    .map((one) => one.keyspace);
  const backup = archive?.start(replica, monitor, keyspaces);
  const metrics = new Metrics(replica, instruments, nodeClock);
  // Until it has joined, the member does not know whether the cluster has users.
  const isProtected = (): boolean => !replica.joined || restrictsAdministration(access());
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
    protocols: adapters.map(({ adapter }) => adapter),
    replica,
    metrics,
    monitor,
    history: new LockHistory(locks, monitor, (text) => log.info(text)),
    log,
    loadMs,
  };
  return { context, backup, startWait };
}
