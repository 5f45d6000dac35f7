// The bodies of registrations. Each function throws SyntaxError or RequestError.
import type { ByteString } from '@lockstep/model';
import { millisecondsOf, parseGoDuration } from '@lockstep/model';
import { CHECKS_MAX, type Registration } from '../../procedures/services.ts';
import type { Origin } from '../../state/machines.ts';
import { type Check, MAINTENANCE, STATUSES, type Status } from '../../state/services/records.ts';
import { RequestError } from '../../wire/errors.ts';
import { bytesOf, JsonFields, quoted } from '../../wire/json.ts';
import { HEALTH_CHECK } from '../session-request.ts';

const NAME_BYTES_MAX = 512;
const TEXT_BYTES_MAX = 16 * 1024;
/** Consul's minimum for `DeregisterCriticalServiceAfter`. */
const DEREGISTER_MS_MIN = 60_000;

const lowerWords = (text: string): string[] => text.toLowerCase().split(' ');

/** Fields that select a check which the server would run. */
const PROBES = lowerWords(
  'HTTP TCP UDP GRPC H2PING Args ScriptArgs Script DockerContainerID OSService ' +
    'AliasNode AliasService',
);
/** Consul ignores the fields after the first line in a TTL check. */
const CHECK_FIELDS = lowerWords(
  'Name Notes Status TTL Interval DeregisterCriticalServiceAfter ' +
    'Timeout Shell Header Method Body DisableRedirects TLSServerName TLSSkipVerify TCPUseTLS ' +
    'GRPCUseTLS H2PingUseTLS SuccessBeforePassing FailuresBeforeWarning FailuresBeforeCritical',
);
const SERVICE_FIELDS = lowerWords(
  'ID Name Tags Address Port Meta Weights TaggedAddresses EnableTagOverride Check Checks',
);

const NO_PROBES =
  'Lockstep probes nothing, and serves only TTL checks: give the check a TTL, and report to ' +
  '/v1/agent/check/pass/ID. In Spring Cloud Consul, set ' +
  'spring.cloud.consul.discovery.heartbeat.enabled=true. In Micronaut, set ' +
  'consul.client.registration.check.http=false. Patroni has no TTL check: set ' +
  'register_service to false.';

function refuse(text: string): never {
  throw new RequestError(400, text);
}

const isEmpty = (value: unknown): boolean =>
  !value || (typeof value === 'object' && Object.values(value).every((field) => !field));

/** Clients send empty values for fields that they do not use, and Consul accepts snake case. */
function usedFields(value: unknown, what: string): JsonFields {
  new JsonFields(value, what);
  const used = Object.entries(value ?? {}).filter(([, field]) => !isEmpty(field));
  const named = used.map(([name, field]) => [name.replaceAll('_', ''), field]);
  return new JsonFields(Object.fromEntries(named), what);
}

export function bounded(text: ByteString, what: string, max = TEXT_BYTES_MAX): ByteString {
  return text.length <= max ? text : refuse(`${what} must not have more than ${max} bytes.`);
}

const nameIn = (fields: JsonFields, name: string): ByteString =>
  bounded(bytesOf(fields.text(name) ?? ''), name, NAME_BYTES_MAX);

/** A number is in nanoseconds. */
function durationIn(fields: JsonFields, name: string): number {
  const given = fields.get(name);
  const isText = typeof given === 'string';
  const value = isText ? parseGoDuration(given) : (fields.integer(name, 0n, 2n ** 63n - 1n) ?? 0n);
  if (value === undefined) throw new SyntaxError(`${name} must be a duration such as 15s`);
  return millisecondsOf(value);
}

type Identity = Origin & Pick<Check, 'id' | 'name' | 'serviceId'>;

function checkOf(fields: JsonFields, identity: Identity, own: string[], badStatus: string): Check {
  const probe = PROBES.find((name) => fields.get(name) !== undefined);
  if (probe !== undefined) refuse(`Invalid check: ${probe} is not supported. ${NO_PROBES}`);
  fields.allowOnly([...CHECK_FIELDS, ...own]);
  const ttlMs = durationIn(fields, 'TTL');
  const afterMs = durationIn(fields, 'DeregisterCriticalServiceAfter');
  const status = (fields.text('Status') ?? 'critical') as Status;
  if (ttlMs <= 0) refuse('Invalid check: TTL must be > 0 for TTL checks');
  if (durationIn(fields, 'Interval') > 0) {
    refuse('Invalid check: Interval and TTL cannot both be specified');
  }
  if (!STATUSES.includes(status)) refuse(badStatus);
  const { id, serviceId } = identity;
  if (id === HEALTH_CHECK || id.startsWith(MAINTENANCE)) {
    refuse(`Invalid check: the ID ${quoted(id)} is reserved. Use another one.`);
  }
  const notes = bounded(bytesOf(fields.text('Notes') ?? ''), 'Notes');
  const deregisterMs = afterMs > 0 && serviceId !== '' ? Math.max(afterMs, DEREGISTER_MS_MIN) : 0;
  return { kind: 'check', ...identity, notes, output: '', status, ttlMs, deregisterMs };
}

export function parseCheck(body: unknown, origin: Origin): Registration {
  const fields = usedFields(body, 'a check');
  const name = nameIn(fields, 'Name') || refuse('Missing check name');
  const id = nameIn(fields, 'ID') || name;
  const identity = { ...origin, id, name, serviceId: nameIn(fields, 'ServiceID') };
  return { checks: [checkOf(fields, identity, ['id', 'serviceid'], 'Bad check status')] };
}

export function parseService(body: unknown, origin: Origin): Registration {
  const fields = usedFields(body, 'a service');
  if (['Kind', 'Proxy', 'Connect'].some((field) => fields.get(field) !== undefined)) {
    refuse('Connect is not supported. Remove Kind, Proxy and Connect from the service.');
  }
  fields.allowOnly(SERVICE_FIELDS);
  const name = nameIn(fields, 'Name') || refuse('Missing service name');
  const id = nameIn(fields, 'ID') || name;
  const address = nameIn(fields, 'Address');
  if (['0.0.0.0', '::', '[::]'].includes(address)) refuse('Invalid service address');
  // An empty tag or value of Meta is data, and an empty item of Checks is an error.
  const all = new JsonFields(body, 'a service');
  const list = all.list('Tags') ?? [];
  if (list.some((tag) => typeof tag !== 'string')) throw new SyntaxError('a tag must be a string');
  const tags = bounded(bytesOf(JSON.stringify(list)), 'Tags');
  const json = JSON.stringify({
    Meta: metaOf(all.get('Meta')),
    ...detailsOf(fields, all.get('Weights')),
  });
  const details = bounded(bytesOf(json), 'Meta and TaggedAddresses');
  const given = [
    ...(fields.get('Check') ? [fields.get('Check')] : []),
    ...(all.list('Checks') ?? []),
  ];
  if (given.length > CHECKS_MAX) refuse(`A service has at most ${CHECKS_MAX} checks.`);
  const checks = given.map((one, at) => {
    const check = usedFields(one, 'a check');
    const identity = {
      ...origin,
      id: nameIn(check, 'CheckID') || `service:${id}${given.length > 1 ? `:${at + 1}` : ''}`,
      name: nameIn(check, 'Name') || `Service '${name}' check`,
      serviceId: id,
    };
    const badStatus = "Status for checks must 'passing', 'warning', 'critical'";
    return checkOf(check, identity, ['checkid'], badStatus);
  });
  return { service: { kind: 'service', ...origin, id, name, address, tags, details }, checks };
}

/** In Go's order, so that the order in a request makes no difference. */
function sortedMap<T>(
  value: unknown,
  what: string,
  convert: (item: unknown, key: string) => T,
): Record<string, T> {
  new JsonFields(value ?? {}, what);
  const entries = Object.entries(value ?? {}).sort(([a], [b]) => (a < b ? -1 : 1));
  return Object.fromEntries(entries.map(([key, item]) => [key, convert(item, key)]));
}

const metaOf = (meta: unknown): Record<string, string> =>
  sortedMap(meta, 'Meta', (value, key) => {
    if (typeof value !== 'string') throw new SyntaxError('a value of Meta must be a string');
    const pair = `Invalid Service Meta: Couldn't load metadata pair ('${key}', '${value}')`;
    if (!/^[\w-]+$/.test(key)) refuse(`${pair}: Key contains invalid characters`);
    if (key.startsWith('consul-'))
      refuse(`${pair}: Key prefix 'consul-' is reserved for internal use`);
    return value;
  });

/** Vault gives a Unix socket the port -1. */
const numberIn = (fields: JsonFields, name: string): number =>
  Number(fields.integer(name, -1n, 65_535n) ?? 0n);

function detailsOf(fields: JsonFields, given: unknown): object {
  const weights = new JsonFields(given ?? { Passing: 1, Warning: 1 }, 'Weights');
  const Weights = { Passing: numberIn(weights, 'Passing'), Warning: numberIn(weights, 'Warning') };
  if (Weights.Passing < 1) refuse('Invalid Weights: Passing must be greater than 0');
  if (Weights.Warning < 0) refuse('Invalid Weights: Warning must be greater or equal than 0');
  const EnableTagOverride = fields.get('EnableTagOverride') ?? false;
  if (typeof EnableTagOverride !== 'boolean') {
    throw new SyntaxError('EnableTagOverride must be true or false');
  }
  const TaggedAddresses = sortedMap(fields.get('TaggedAddresses'), 'TaggedAddresses', (one) => {
    const tagged = new JsonFields(one, 'a tagged address');
    return { Address: tagged.text('Address') ?? '', Port: numberIn(tagged, 'Port') };
  });
  return { Port: numberIn(fields, 'Port'), Weights, EnableTagOverride, TaggedAddresses };
}
