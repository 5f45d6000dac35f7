// Runs the startup checks of `lockstep serve` without changing a file or binding a member's port.
import { existsSync } from 'node:fs';
import { createServer } from 'node:net';
import { dirname } from 'node:path';
import { Instruments } from '@lockstep/admin';
import { bind, endpointOf } from '@lockstep/listener';
import { LockstepError } from '@lockstep/model';
import { plainPortAlarms } from '../../adapters/plain-ports.ts';
import { portOf } from '../../adapters/port.ts';
import { ADAPTERS, portsOf } from '../../adapters/registry.ts';
import { prepareBackup } from '../../member/backup.ts';
import { checkMemberData } from '../../member/data.ts';
import { checkForForeignData } from '../../member/foreign-data.ts';
import { refuseOutdatedMove } from '../../member/moved.ts';
import { checkOverriddenData } from '../../member/overridden-data.ts';
import { refuseZooMistakes } from '../../member/zoo-mistakes.ts';
import { optionSeeds } from '../../settings/option-seeds.ts';
import {
  addressesOf,
  formatAddress,
  isSocket,
  isWildcard,
  parseAddress,
} from '../../settings/option-value.ts';
import type { SettingsLog } from '../../settings/secret-file.ts';
import { LISTENER_FLAGS, listenAddressesOf, openSecurity } from '../../settings/security.ts';
import type { Settings } from '../../settings/settings.ts';
import type { ServeSettings } from '../../settings/sources.ts';
import type { ZooCfg } from '../../settings/zoo-cfg.ts';

/** Rejects with the error that `serve` would stop with. */
export async function checkStart(read: ServeSettings, log: SettingsLog): Promise<void> {
  const { settings, zoo } = read;
  refuseZooMistakes(zoo);
  optionSeeds(settings);
  await prepareBackup(settings, log);
  const security = openSecurity(settings, log, zoo?.keyStores);
  for (const flag of LISTENER_FLAGS) listenAddressesOf(settings, flag, security);
  for (const { reason, remedy } of plainPortAlarms(settings, zoo)) log.warn(`${reason} ${remedy}`);
  const instruments = new Instruments();
  for (const one of ADAPTERS) {
    one.prepare({ settings, instruments, meter: instruments.meterOf(one.adapter.name), zoo, log });
  }
  await checkMemberData(settings, (text) => log.warn(text));
  await refuseOutdatedMove(settings['data-dir'], (text) => log.warn(text));
  await checkAddresses(listenersOf(settings, zoo));
  // Last, so that the other checks also run before a migration.
  for (const warning of checkOverriddenData(read)) log.warn(warning);
  checkForForeignData(settings, zoo, (text) => log.warn(text));
}

interface Listener {
  readonly flag: string;
  readonly address: string;
}

function listenersOf(settings: Settings, zoo: ZooCfg | undefined): Listener[] {
  const own = [portOf(settings, 'peer'), ...portsOf(settings)].flatMap(({ name, listen }) =>
    addressesOf(listen).map((text) => ({
      flag: `--listen-${name}`,
      address: isSocket(text) ? text : formatAddress(parseAddress(text)!),
    })),
  );
  const servesZooKeeper = own.some(({ flag }) => flag.startsWith('--listen-zookeeper'));
  const http = (servesZooKeeper && zoo?.server.adminAddresses) || [];
  return [...own, ...http.map((one) => ({ flag: '--zoo-cfg', address: formatAddress(one) }))];
}

/** A port in use is not an error, because this member may be running already. */
async function checkAddresses(listeners: readonly Listener[]): Promise<void> {
  for (const [at, { flag, address }] of listeners.entries()) {
    const refusal = (why: string) => new LockstepError('INVALID_OPTION', flag, address, why);
    const earlier = listeners.slice(0, at).find((other) => collide(other.address, address));
    if (earlier !== undefined) throw refusal(`${earlier.flag} listens at ${earlier.address} too`);
    const endpoint = endpointOf(address);
    if (endpoint instanceof Error) throw refusal(endpoint.message);
    if ('path' in endpoint) {
      if (!existsSync(dirname(endpoint.path))) throw refusal('its directory does not exist');
    } else if (!isWildcard(address) && !(await isOwnHost(endpoint.host))) {
      throw refusal(`${endpoint.host} is not an address of this machine`);
    }
  }
}

function collide(a: string, b: string): boolean {
  if (isSocket(a) || isSocket(b)) return a === b;
  const [one, other] = [parseAddress(a)!, parseAddress(b)!];
  if (one.port !== other.port || one.port === 0) return false;
  // 0.0.0.0 leaves the IPv6 addresses free.
  const covers = (all: string, host: string): boolean =>
    all === '::' || (all === '0.0.0.0' && !host.includes(':'));
  return one.host === other.host || covers(one.host, other.host) || covers(other.host, one.host);
}

function isOwnHost(host: string): Promise<boolean> {
  const endpoint = { address: formatAddress({ host, port: 0 }), flag: '' };
  return new Promise((resolve) => {
    bind(createServer(), endpoint, (_, listener) =>
      listener === undefined ? resolve(false) : listener.close(() => resolve(true)),
    );
  });
}
