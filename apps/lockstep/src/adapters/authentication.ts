import type { StateView } from '@lockstep/state-machine';
import { tenantsOf } from '@lockstep/tenants';
import type { Closable } from '../member/shutdown.ts';
import { addressesOf } from '../settings/option-value.ts';
import type { Settings } from '../settings/settings.ts';
import type { ZooCfg } from '../settings/zoo-cfg.ts';
import { isRemote, portOf } from './port.ts';
import type { MemberContext, Registration } from './registration.ts';

const INTERVAL_MS = 10_000;

/** Ports that other machines can reach and use without a password or a certificate. */
export function unprotectedPorts(
  adapters: readonly Registration[],
  settings: Settings,
  state: StateView,
  zoo?: ZooCfg,
  unnamedPorts: readonly string[] = [],
): string[] {
  const peer = {
    ...portOf(settings, 'peer'),
    requiresCertificate: settings['peer-cert-file'] !== '',
  };
  const served = tenantsOf(state).requiresLogin ? [] : adapters;
  return served
    .filter((one) => !one.requiresAuthentication?.(settings, state, zoo))
    .filter((one) => one.remoteNeeds?.(settings) === undefined)
    .flatMap((one) => one.ports(settings))
    .concat(peer)
    .filter((port) => !port.requiresCertificate && !port.servesNoData)
    .filter((port) => !unnamedPorts.includes(port.name))
    .filter((port) => addressesOf(port.listen).some(isRemote))
    .map(({ name, listen }) => `${name} ${listen}`);
}

/** Warns once whenever one protocol starts to require authentication while other ports do not. */
export function watchUnprotectedPorts(
  adapters: readonly Registration[],
  { settings, replica, log }: MemberContext,
  zoo: ZooCfg | undefined,
  unnamedPorts: readonly string[],
): Closable {
  let warned = false;
  const look = (): void => {
    const { state } = replica;
    const strict = adapters.find((one) => one.requiresAuthentication?.(settings, state, zoo));
    const open =
      strict === undefined
        ? ''
        : unprotectedPorts(adapters, settings, state, zoo, unnamedPorts).join(', ');
    if (open !== '' && !warned) {
      const { name } = strict!.adapter;
      log.warn(`${name} clients must authenticate, but these ports accept any client: ${open}`);
    }
    warned = open !== '';
  };
  const timer = setInterval(look, INTERVAL_MS);
  return {
    close(done) {
      clearInterval(timer);
      done();
    },
  };
}
