// Keys and channels have the same owners in every database that no tenant owns. Apply uses these
// rules, so a change needs a feature level.
import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import type { NameSpace } from '@lockstep/state-machine';
import { DATABASES } from './keyspace-numbers.ts';

/**
 * What libraries put before a name of their user: a fixed beginning, and the pattern of the rest.
 * The derived name belongs to the owner of the user's name.
 */
const DERIVED: readonly (readonly [beginning: string, rest?: string])[] = [
  // python-redis-lock
  ['lock:'],
  ['lock-signal:'],
  // php-lock
  ['lock_'],
  ['lock4j:'],
  // pottery
  ['redlock:'],
  // redis-semaphore for Node.js and for Ruby
  ['mutex:'],
  ['semaphore:'],
  ['SEMAPHORE:'],
  // django-redis without a KEY_PREFIX
  [':1:'],
  // tooz, with the heartbeat of a member id
  ['_tooz_', '(?:beats:)?'],
  ["b'_tooz'_b'"],
  // ShedLock, with its environment
  ['job-lock:', '[^:]{1,64}:'],
  ['rueidislock:', '\\d{1,3}:'],
  ['redisson_', '[a-z_]{1,64}:'],
  // A hash tag, as Redisson adds it
  ['{'],
  ['__keyspace@', '\\d{1,2}__:'],
];

const escaped = (text: string): string => text.replace('{', '\\{');
const ANY_DERIVED = DERIVED.map(([beginning, rest = '']) => escaped(beginning) + rest).join('|');
/** Redisson's channel has two of them, and a keyspace notification adds one. */
const BEGINNINGS = new RegExp(`(?:${ANY_DERIVED}){1,4}`, 'y');

function stemOf(name: ByteString): ByteString {
  BEGINNINGS.lastIndex = 0;
  return BEGINNINGS.test(name) ? name.slice(BEGINNINGS.lastIndex) : name;
}

/** A prefix that begins like a derived name would include other tenants' names. */
function faultOf(prefix: ByteString): string | undefined {
  const word = [...DERIVED.map(([beginning]) => beginning), '__keyevent@', '__redis__:'].find(
    (beginning) => beginning.startsWith(prefix) || prefix.startsWith(beginning),
  );
  if (word === undefined) return undefined;
  return `names that begin with '${word}' are shared by all tenants; give the part that follows it`;
}

/** Other tenants' clients trust what they receive on channels that begin with these. */
const SERVER_CHANNELS = ['__lock@', '+switch-master', '+replica-reconf-done'];

export const isServerChannel = (channel: ByteString): boolean =>
  SERVER_CHANNELS.some((beginning) => channel.startsWith(beginning));

const isReserved = (prefix: ByteString): boolean =>
  isServerChannel(prefix) || SERVER_CHANNELS.some((beginning) => beginning.startsWith(prefix));

/** The name whose owner may also use this channel. Keys of such names are not covered. */
export function stemOfChannel(channel: ByteString, featureLevel: number): ByteString {
  if (featureLevel < SINCE.derivedChannels) return channel;
  const stem = channel.replace(/^redisson_countdownlatch__channel__(?=\{)/, '');
  return /^[\w-]+-channel$/.test(stem) ? `${stem}:` : stem;
}

export function databaseOfFence(resource: ByteString): number | undefined {
  const number = /^redis\/([1-9]\d?)[/:]/.exec(resource)?.[1];
  return number === undefined ? undefined : Number(number);
}

export const REDIS_NAMES: NameSpace = {
  name: 'redis',
  // Spring Integration's registry NAME has the channel NAME-channel, or NAME-channel:KEY.
  defaultPrefixes: (tenant) => [`${tenant}:`, `${tenant}/`, `${tenant}-channel:`],
  lastDatabase: DATABASES - 1,
  databaseOfFence,
  stemOf,
  faultOf,
  isReserved,
  nameOfFence: (resource) => resource.replace(/^redis\/\d+\//, ''),
};
