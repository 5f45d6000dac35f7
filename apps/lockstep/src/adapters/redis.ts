import {
  Forwarder,
  ForwardingOperator,
  hasRedisUsers,
  isRedisOpen,
  REDLOCK_INSTANCES_MAX,
  redisAdapter,
} from '@lockstep/adapter-redis';
import type { Secrets } from '@lockstep/listener';
import { fromByteString, LockstepError, utf8Text } from '@lockstep/model';
import type { OpenAdapter, Replica, RequestMeter } from '@lockstep/replica';
import { addressesOf } from '../settings/option-value.ts';
import { followPasswordFile } from '../settings/password.ts';
import { secureAddress } from '../settings/security.ts';
import { plainAddress, portOf, publishedPortOf, tlsPortOf } from './port.ts';
import { forwardingAlarms, forwardingRoutes } from './redis-forwarding.ts';
import { ADAPTER_PORTS, type MemberContext, openWith, type Registration } from './registration.ts';

const operators = new WeakMap<Replica, ForwardingOperator>();

/** The ports, the routes and the background work of one member share it. */
function operatorOf(replica: Replica): ForwardingOperator {
  const operator = operators.get(replica) ?? new ForwardingOperator(new Forwarder(replica));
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
    settings['redis-password'] !== '' || !isRedisOpen(state),
  routes: ({ replica, settings }) =>
    forwardingRoutes(
      operatorOf(replica),
      () => settings['redis-password'] !== '' || hasRedisUsers(replica.state),
    ),
  prepare({ settings, meter, log }) {
    const path = settings['redis-password-file'];
    const requirepass = path === '' ? settings['redis-password'] : followPasswordFile(path, log);
    const instances = redlockAddresses(settings['listen-redis-redlock']);
    return {
      open: (member) => open(member, meter, requirepass, instances),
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
  { settings, security, replica, log, isProtected, audit }: MemberContext,
  meter: RequestMeter,
  requirepass: string | Secrets,
  instances: readonly string[],
): Promise<OpenAdapter | undefined> {
  const ports = {
    address: plainAddress(settings['listen-redis']),
    secure: secureAddress(settings, 'listen-redis-tls', security),
    sentinelAddress: plainAddress(settings['listen-redis-sentinel']),
    clusterAddress: plainAddress(settings['listen-redis-cluster']),
  };
  if (instances.length === 0 && Object.values(ports).every((port) => port === undefined)) {
    return undefined;
  }
  return openWith(redisAdapter, {
    replica,
    ...ports,
    redlockAddresses: instances,
    ...ADAPTER_PORTS,
    clientsMax: Number(settings['redis-max-clients']),
    sentinelName: settings['redis-sentinel-name'],
    log: (level, text) =>
      log[SCRIPT_LOG_LEVELS[level] ?? 'info'](`redis: ${utf8Text(fromByteString(text))}`),
    isProtected,
    audit,
    meter,
    requirepass,
    forwarder: operatorOf(replica).forwarder,
  });
}

function redlockAddresses(text: string): string[] {
  const addresses = addressesOf(text);
  if (addresses.length <= REDLOCK_INSTANCES_MAX) return addresses;
  const why = `accepts ${REDLOCK_INSTANCES_MAX} addresses at most`;
  throw new LockstepError('INVALID_OPTION', '--listen-redis-redlock', `'${text}'`, why);
}
