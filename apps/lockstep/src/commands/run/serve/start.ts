import { setTimeout as delay } from 'node:timers/promises';
import { serveStartupProbes } from '@lockstep/admin';
import type { ClusterAccess } from '@lockstep/listener';
import { observeTakenAddresses } from '@lockstep/listener';
import type { MemberReplica } from '@lockstep/replica';
import type { Logger } from 'pino';
import { startAccessPolicy } from '../../../adapters/access-policy.ts';
import { adminAccess } from '../../../adapters/admin.ts';
import type { Registration } from '../../../adapters/registration.ts';
import { failureText, pauseMsAfter, readFailure } from '../../../member/apply-failure.ts';
import type { PreparedBackup } from '../../../member/backup.ts';
import { prepareBackup } from '../../../member/backup.ts';
import type { BootstrapGate } from '../../../member/bootstrap-gate.ts';
import { checkForForeignData } from '../../../member/foreign-data.ts';
import { allocateYoung, boundHeapGrowth } from '../../../member/heap-growth.ts';
import { openMemberLog } from '../../../member/member-log.ts';
import { refuseOutdatedMove } from '../../../member/moved.ts';
import { memoryLimitOf } from '../../../member/space-monitor.ts';
import { restrictUmask } from '../../../member/umask.ts';
import { checkZooCfg } from '../../../member/zoo-mistakes.ts';
import type { DefaultPorts } from '../../../settings/default-ports.ts';
import type { Seeds } from '../../../settings/option-seeds.ts';
import { optionSeeds } from '../../../settings/option-seeds.ts';
import type { Security } from '../../../settings/security.ts';
import { listenAddressesOf, openSecurity } from '../../../settings/security.ts';
import type { Settings } from '../../../settings/settings.ts';
import type { ZooCfg } from '../../../settings/zoo-cfg.ts';

/** What the command was given. */
export interface Given {
  readonly settings: Settings;
  readonly zoo: ZooCfg | undefined;
  readonly adapters: readonly Registration[];
  readonly defaultPorts: DefaultPorts | undefined;
}

/** What a member has before it opens its data. */
export interface Start extends Given {
  readonly log: Logger;
  readonly warn: (text: string) => void;
  /** The umask that the process was started with. */
  readonly umask: number;
  readonly seeds: Seeds;
  readonly memoryLimit: number;
  readonly archive: PreparedBackup | undefined;
  readonly security: Security;
  readonly access: () => ClusterAccess;
  /** The admin and peer ports answer while the data loads, and find the replica here afterwards. */
  readonly loaded: { replica?: MemberReplica };
}

/** Sets up the process and reads the files that the settings name. Rejects if one is wrong. */
export async function prepareStart(given: Given, notes: readonly string[]): Promise<Start> {
  const { settings, zoo, adapters, defaultPorts } = given;
  const umask = restrictUmask();
  boundHeapGrowth();
  allocateYoung();
  const log = openMemberLog(settings);
  const warn = (text: string): void => log.warn(text);
  const seeds = new Map([...optionSeeds(settings), ...(zoo?.seeds ?? [])]);
  for (const note of notes) log.warn(note);
  observeTakenAddresses(warn);
  await checkZooCfg(settings, zoo);
  const memoryLimit = memoryLimitOf(settings, log);
  checkForForeignData(settings, zoo, warn);
  await refuseOutdatedMove(settings['data-dir'], warn);
  const archive = await prepareBackup(settings, log);
  const security = openSecurity(settings, log, zoo?.keyStores);
  const namesAdministrators = security.namesAdministrators === true;
  const loaded: Start['loaded'] = {};
  const unnamedPorts = defaultPorts?.unnamed ?? [];
  const access = startAccessPolicy(
    { adapters, settings, zoo, namesAdministrators, unnamedPorts },
    () => loaded.replica,
    warn,
  );
  return { ...given, log, warn, umask, seeds, memoryLimit, archive, security, access, loaded };
}

/**
 * Serves probes on the admin port until the result is called. If the last run failed to apply an
 * entry, this also pauses, so that a supervisor does not restart the member in a tight loop.
 */
export async function openProbes(
  { settings, security, log }: Start,
  gate: BootstrapGate,
): Promise<(() => Promise<void>) | undefined> {
  const [admin] = listenAddressesOf(settings, 'listen-admin', security);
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
  return closeProbes;
}
