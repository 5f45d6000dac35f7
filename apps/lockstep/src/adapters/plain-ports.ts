import type { Alarm } from '@lockstep/admin/api';
import { formatAddress } from '../settings/option-value.ts';
import { isTlsOnly, plainListeners } from '../settings/security.ts';
import type { Settings } from '../settings/settings.ts';
import type { ZooCfg } from '../settings/zoo-cfg.ts';
import { isRemote } from './port.ts';

/** For a member that has a certificate, and so seems to be secured. */
export function plainPortAlarms(settings: Settings, zoo: ZooCfg | undefined): Alarm[] {
  if (settings['cert-file'] === '' || isTlsOnly(settings)) return [];
  const own = plainListeners(settings)
    // The main ports are on loopback by default. Probes need plain metrics, and send no secret.
    .filter(([flag, address]) => isRemote(address) || flag.startsWith('listen-redis-'))
    .filter(([flag, address]) => flag !== 'listen-metrics' || !address.startsWith('http://'))
    .map(([flag, address]) => `${flag.replace('listen-', '')} ${address}`);
  const http = (zoo?.server.adminAddresses ?? []).map(formatAddress).filter(isRemote);
  const ports = [...own, ...http.map((address) => `AdminServer ${address}`)];
  if (ports.length === 0) return [];
  const { name: member } = settings;
  const list = ports.join(', ');
  const reason = `${member} has a certificate, but serves these ports without TLS: ${list}.`;
  const remedy =
    'They take secrets in the clear, and ask for no client certificate. ' +
    'Close them, or move their clients to TLS and set --tls-only.';
  return [
    { id: 'plain-port', level: 'warning', member, reason, remedy, command: 'lockstep status' },
  ];
}
