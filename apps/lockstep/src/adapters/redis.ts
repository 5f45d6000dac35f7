import {
  ForwardingOperator,
  hasRedisGuests,
  hasRedisUsers,
  isRedisOpen,
  REDLOCK_INSTANCES_MAX,
  RedisProxy,
  redisAdapter,
} from '@lockstep/adapter-redis';
import type { Secrets } from '@lockstep/listener';
import { fromByteString, LockstepError, utf8Text } from '@lockstep/model';
import type { OpenAdapter, Replica, RequestMeter } from '@lockstep/replica';
import { addressesOf } from '../settings/option-value.ts';
import { followPasswordFile } from '../settings/password.ts';
import { listenAddressesOf, secureAddress } from '../settings/security.ts';
import { plainAddress, portOf, publishedPortOf, tlsPortOf } from './port.ts';
import { forwardingAlarms, forwardingRoutes } from './redis-forwarding.ts';
import { ADAPTER_PORTS, type MemberContext, openWith, type Registration } from './registration.ts';

const operators = new WeakMap<Replica, ForwardingOperator>();

/** The ports, the routes and the background work of one member share it. */
function operatorOf(replica: Replica): ForwardingOperator {
  const operator = operators.get(replica) ?? new ForwardingOperator(new RedisProxy(replica));
  operators.set(replica, operator);
  return operator;
}

export const redis: Registration = {
  adapter: redisAdapter,
  ports: (settings) => [
    publishedPortOf(settings, 'redis'),
    tlsPortOf(settings, 'redis'),
    publishedPortOf(settings, 'redis-sentinel'),
    publishedPortOf(settings, 'redis-cluster'),
    portOf(settings, 'redis-redlock'),
  ],
  requiresAuthentication: (settings, state) =>
    settings['redis-password'] !== '' || (state !== undefined && !isRedisOpen(state)),
  admitsGuests: (settings, state) => settings['redis-password'] === '' && hasRedisGuests(state),
  remoteNeeds: (settings) =>
    settings['redis-protected-mode'] === 'yes' ? '--redis-protected-mode no' : undefined,
  followsLeader: (settings) =>
    settings['listen-redis-sentinel'] !== 'none' || settings['listen-redis-cluster'] !== 'none',
  routes: ({ replica, settings }) =>
    forwardingRoutes(
      operatorOf(replica),
      () => settings['redis-password'] !== '' || hasRedisUsers(replica.state),
    ),
  prepare({ settings, meter, log }) {
    const path = settings['redis-password-file'];
    const requirepass = path === '' ? settings['redis-password'] : followPasswordFile(path, log);
    checkRedlock(settings['listen-redis-redlock']);
    return {
      open: (member) => open(member, meter, requirepass),
      startBackground({ replica, monitor }) {
        const operator = operatorOf(replica);
        monitor.addCheck(() => forwardingAlarms(operator));
        return {
          close(done) {
            operator.forwarder.close();
            done();
          },
        };
      },
    };
  },
};

/** Levels of redis.log. */
const SCRIPT_LOG_LEVELS = ['debug', 'debug', 'info', 'warn'] as const;

async function open(
  { settings, security, replica, log, isProtected, audit, history, startGate }: MemberContext,
  meter: RequestMeter,
  requirepass: string | Secrets,
): Promise<OpenAdapter | undefined> {
  const instances = listenAddressesOf(settings, 'listen-redis-redlock', security);
  const ports = {
    address: plainAddress(settings['listen-redis']),
    secure: secureAddress(settings, 'listen-redis-tls', security),
    sentinelAddress: listenAddressesOf(settings, 'listen-redis-sentinel', security)[0],
    clusterAddress: listenAddressesOf(settings, 'listen-redis-cluster', security)[0],
  };
  if (instances.length === 0 && Object.values(ports).every((port) => port === undefined)) {
    return undefined;
  }
  return openWith(redisAdapter, {
    replica,
    ...ports,
    startGate,
    redlockAddresses: instances,
    ...ADAPTER_PORTS,
    clientsMax: Number(settings['redis-max-clients']),
    sentinelName: settings['redis-sentinel-name'],
    sentinelNoAuth: settings['redis-sentinel-no-auth'] === 'true',
    protectedMode: settings['redis-protected-mode'] === 'yes',
    log: (level, text) =>
      log[SCRIPT_LOG_LEVELS[level] ?? 'info'](`redis: ${utf8Text(fromByteString(text))}`),
    isProtected,
    audit,
    meter,
    journal: history.journalOf(redisAdapter.name),
    requirepass,
    forwarder: operatorOf(replica).forwarder,
  });
}

function checkRedlock(text: string): void {
  if (addressesOf(text).length <= REDLOCK_INSTANCES_MAX) return;
  const why = `accepts ${REDLOCK_INSTANCES_MAX} addresses at most`;
  throw new LockstepError('INVALID_OPTION', '--listen-redis-redlock', `'${text}'`, why);
}
