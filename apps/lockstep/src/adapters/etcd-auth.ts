import { type EtcdDoorOptions, isEtcdAuthEnabled, parseTokenOption } from '@lockstep/adapter-etcd';
import { isRedisOpen } from '@lockstep/adapter-redis';
import type { StateView } from '@lockstep/state-machine';
import { addressesOf, parseAddress } from '../settings/option-value.ts';
import type { Settings } from '../settings/settings.ts';

export type EtcdAuth = Pick<EtcdDoorOptions, 'jwt' | 'settings'>;

/** How users of the etcd door log in. Reads the keys of signed tokens. Throws INVALID_OPTION. */
export function etcdAuthOf(settings: Settings): EtcdAuth {
  const authTokenTtlMs = Number(settings['auth-token-ttl']) * 1000;
  const bcryptCost = Number(settings['bcrypt-cost']);
  return {
    jwt: parseTokenOption(settings['auth-token']),
    settings: {
      ...{ authTokenTtlMs, bcryptCost },
      certificatesNameUsers: settings['client-cert-auth'] === 'true',
    },
  };
}

const LOOPBACK = /^(?:localhost|127\.[\d.]+|::1)$/;
const INTERVAL_MS = 10_000;

/** Whether clients of some door must log in, so that the admin port must not tell all it knows. */
export function wantsLogins(settings: Settings, state: StateView): boolean {
  return isEtcdAuthEnabled(state) || redisWantsLogins(settings, state);
}

const redisWantsLogins = (settings: Settings, state: StateView): boolean =>
  settings['redis-password'] !== '' || !isRedisOpen(state);

const PORTS = [
  ...(['zookeeper', 'zookeeper-tls', 'redis', 'redis-tls'] as const),
  ...(['redis-sentinel', 'redis-cluster', 'redis-redlock'] as const),
] as const;

/** Ports that other machines reach and that ask nobody who he is. */
export function openDoorsOf(settings: Settings, state: StateView): string[] {
  const wantsPassword = redisWantsLogins(settings, state);
  const wantsCertificate = settings['trusted-ca-file'] !== '';
  return PORTS.filter((port) => {
    if (wantsPassword && port.startsWith('redis')) return false;
    if (wantsCertificate && port.endsWith('-tls')) return false;
    const hosts = addressesOf(settings[`listen-${port}`]).map((text) => parseAddress(text)!.host);
    return hosts.some((host) => !LOOPBACK.test(host));
  }).map((port) => `${port} ${settings[`listen-${port}`]}`);
}

/**
 * Warns, once each time, when somebody turns authentication on at the etcd door while others are
 * open: they show other keys, but whoever comes in there is not asked for a password.
 */
export function watchOpenDoors(
  settings: Settings,
  replica: { readonly state: StateView },
  warn: (text: string) => void,
): { close(done: () => void): void } {
  let warned = false;
  const look = (): void => {
    const { state } = replica;
    const open = isEtcdAuthEnabled(state) ? openDoorsOf(settings, state).join(', ') : '';
    if (open !== '' && !warned) warn(`etcd users must log in; open to everybody: ${open}`);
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
