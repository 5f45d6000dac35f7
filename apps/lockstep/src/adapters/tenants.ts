import { clientPlaces, countRefusal, RefusalLog, whenFilesRunShort } from '@lockstep/listener';
import { every, LockstepError } from '@lockstep/model';
import type { StateView } from '@lockstep/state-machine';
import { encodeAuth, gateOf, tenantsOf } from '@lockstep/tenants';
import type { Closable } from '../member/shutdown.ts';
import { addressesOf, parseList } from '../settings/option-value.ts';
import type { Settings } from '../settings/settings.ts';
import { ADAPTER_PORTS, type MemberContext, type Registration } from './registration.ts';

const SEED_CHECK_MS = 200;
const SHARES_CHECK_MS = 100;

/** The flag that gives a certificate name rights over the whole cluster, if any. */
export function flagNaming(settings: Settings, certificate: string): string | undefined {
  const options = ['admin-names', 'metrics-names'] as const;
  const option = options.find((name) => parseList(settings[name]).includes(certificate));
  return option && `--${option}`;
}

/** The adapters that do not enforce tenants and have an open port: here, or in `state`. */
export function unconfinedProtocols(
  adapters: readonly Registration[],
  settings: Settings,
  state?: StateView,
): string[] {
  const published = state?.members().flatMap(({ addresses }) => Object.keys(addresses)) ?? [];
  const isServed = (one: Registration): boolean =>
    one
      .ports(settings)
      .some(({ name, listen }) => addressesOf(listen).length > 0 || published.includes(name));
  return adapters
    .filter((one) => one.adapter.enforcesTenants !== true && isServed(one))
    .map(({ adapter }) => adapter.name);
}

/**
 * Call it before any port opens. With `--initial-auth`, this member refuses anonymous clients from
 * the start, and the leader then stores that. Throws INVALID_OPTION.
 */
export function startAuthentication(
  adapters: readonly Registration[],
  { settings, replica, log }: MemberContext,
): Closable {
  const gate = gateOf(replica, ADAPTER_PORTS.clock);
  const refusals = new RefusalLog(
    (text) => log.warn(text),
    () => performance.now(),
  );
  gate.onWrongSecret = (protocol, address) =>
    refusals.add(`Refused a wrong tenant secret on the ${protocol} port from ${address}.`);
  if (settings['initial-auth'] === 'true') gate.requireLoginUntilSet();
  const [open] = gate.requiresLogin ? unconfinedProtocols(adapters, settings) : [];
  if (open !== undefined) {
    const why = 'the cluster requires a login, which this protocol cannot enforce; set it to none';
    throw new LockstepError('INVALID_OPTION', `--listen-${open}`, 'an open port', why);
  }
  const timer = setInterval(() => {
    const { state } = replica;
    if (!gate.requiresLogin || tenantsOf(state).settings.auth !== 'unset') clearInterval(timer);
    else if (replica.status().role === 'leader') {
      replica.submit(encodeAuth('seed'));
    }
  }, SEED_CHECK_MS);
  const { shares } = gate;
  shares.limitConnections(clientPlaces());
  shares.onRefusal = (tenant) =>
    tenant === undefined
      ? countRefusal('awaited-logins')
      : countRefusal('tenant', `a client of tenant ${tenant.name}`);
  whenFilesRunShort(() => shares.makeRoom());
  const sharesTimer = every(ADAPTER_PORTS.clock, SHARES_CHECK_MS, () => shares.enforce());
  return {
    close(done) {
      sharesTimer.cancel();
      clearInterval(timer);
      done();
    },
  };
}
