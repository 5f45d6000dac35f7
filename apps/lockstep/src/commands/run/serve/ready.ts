import type { MemberReplica } from '@lockstep/replica';
import { ELECTION_TIMEOUT_OPTION } from '@lockstep/state-machine';
import type { Logger } from 'pino';
import { portsOf } from '../../../adapters/registry.ts';
import { warnOfEditedList } from '../../../member/ensemble.ts';
import { expectedBackupCheck } from '../../../member/expected-backup.ts';
import { ignoredFlagCheck } from '../../../member/ignored-flags.ts';
import { notifySystemd } from '../../../member/systemd.ts';
import { parseDuration } from '../../../settings/option-value.ts';
import type { Settings } from '../../../settings/settings.ts';
import { heldLevelOf } from './consensus-settings.ts';
import type { Running } from './context.ts';
import type { Loaded } from './load.ts';
import type { Start } from './start.ts';

/** Logs that the member is ready, and notifies systemd, once a linearizable read has succeeded. */
export function announceWhenReady(
  { settings, adapters, defaultPorts, seeds, log }: Start,
  { data, replica, monitor }: Loaded,
  { context: { startGate }, backup }: Running,
): void {
  const { members } = data.initial;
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
        const open = portsOf(settings, adapters)
          .filter(({ name, listen }) => listen !== 'none' && !defaultPorts?.isTaken(name))
          .map(({ name, listen }) => `${name} ${listen}`);
        log.info(`${settings.name} is ready: ${open.join(', ')}, pid ${process.pid}`);
        reportMismatch(settings, replica, log);
        reportPassedHold(settings, replica, log);
        warnOfEditedList(settings, replica, log);
        // The gate also opens without a quorum, but a rolling restart must not go on then.
        startGate.whenOpen(() => notifySystemd(log));
        monitor.addCheck(ignoredFlagCheck(settings.name, seeds, () => replica.state.options()));
        monitor.addCheck(expectedBackupCheck(settings.name, replica, backup !== undefined));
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
