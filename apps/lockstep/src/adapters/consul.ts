import { consulAdapter } from '@lockstep/adapter-consul';
import { RefusalLog } from '@lockstep/listener';
import { followTokenFile } from '../settings/admin-token.ts';
import { listenAddressesOf } from '../settings/security.ts';
import { httpPortOf } from './port.ts';
import { ADAPTER_PORTS, openWith, type Registration } from './registration.ts';

export const consul: Registration = {
  adapter: consulAdapter,
  ports: (settings) => [httpPortOf(settings, 'consul')],
  requiresAuthentication: (settings) => settings['consul-token-file'] !== '',
  prepare({ settings, meter, log }) {
    const path = settings['consul-token-file'];
    const token = path === '' ? undefined : followTokenFile('--consul-token-file', path, log);
    const refusals = new RefusalLog(
      (text) => log.warn(text),
      () => performance.now(),
    );
    return {
      async open({ security, replica, startGate }) {
        const [listenAddress] = listenAddressesOf(settings, 'listen-consul', security);
        if (listenAddress === undefined) return undefined;
        return openWith(consulAdapter, {
          ...ADAPTER_PORTS,
          ...listenAddress,
          replica,
          meter,
          startGate,
          token,
          logRefusal: (line: string) => refusals.add(line),
          datacenter: settings['consul-datacenter'],
          corsOrigins: settings.cors.split(','),
          hosts: settings['host-whitelist'].split(','),
        });
      },
    };
  },
};
