import { BinaryFormatError, type Incarnation, type MemberId } from '@lockstep/model';
import { isLocation, type Location } from './locations.ts';
import { packPlain, unpackPlain } from './plain-message-pack.ts';

/** Version of the protocol between members; both sides must speak the same. */
export const PEER_PROTOCOL = 1;

/** First message of each side on each connection. */
export interface Handshake {
  readonly protocol: number;
  readonly channel: 'control' | 'bulk';
  /** 64-bit cluster id as 16 hex digits. */
  readonly cluster: string;
  readonly member: MemberId;
  /** The member that the sender expects to reach. */
  readonly target: MemberId;
  readonly incarnation: Incarnation;
  /** UUID of the sender's data directory. */
  readonly dataDirectory: string;
  /** Counts the sender's connections, so that a delayed old one cannot replace a newer one. */
  readonly link: number;
  /** Feature levels that the sender supports. Without them, it supports only level 1. */
  readonly levels: FeatureLevels;
  /** Sent only to a member that accepts them. */
  readonly locations?: readonly Location[] | undefined;
}

export interface FeatureLevels {
  readonly oldest: number;
  readonly newest: number;
  /** The level at which the sender holds the cluster, if it does. */
  readonly held?: number | undefined;
}

const FIRST_LEVELS: FeatureLevels = { oldest: 1, newest: 1 };

/** The caller owns the result. */
export function encodeHandshake(h: Handshake): Uint8Array {
  const who = [h.cluster, h.member, h.target, h.incarnation, h.dataDirectory, h.link];
  // Older releases ignore the fields that they do not know, after `link`.
  const { newest, oldest, held } = h.levels;
  const levels = held === undefined ? [newest, oldest] : [newest, oldest, held];
  return packPlain([
    h.protocol,
    h.channel,
    ...who,
    ...levels,
    ...(h.locations ? [h.locations] : []),
  ]);
}

/** Throws BinaryFormatError if malformed. For another protocol version, reads only the version. */
export function decodeHandshake(bytes: Uint8Array): Handshake {
  const [protocol, channel, cluster, member, target, incarnation, dataDirectory, link, ...more] =
    unpackPlain(bytes);
  const unread = { cluster: '', member: 0, target: 0, incarnation: 0, dataDirectory: '', link: 0 };
  if (typeof protocol === 'number' && protocol !== PEER_PROTOCOL) {
    return { protocol, channel: 'control', ...unread, levels: FIRST_LEVELS };
  }
  const locations = Array.isArray(more.at(-1)) && (more.pop() as unknown[]).filter(isLocation);
  const [newest = 1, oldest = 1, held] = more;
  if (
    protocol !== PEER_PROTOCOL ||
    (channel !== 'control' && channel !== 'bulk') ||
    typeof cluster !== 'string' ||
    !isNumber(member) ||
    !isNumber(target) ||
    !isNumber(incarnation) ||
    typeof dataDirectory !== 'string' ||
    !isNumber(link) ||
    !isNumber(newest) ||
    !isNumber(oldest) ||
    (held !== undefined && !isNumber(held))
  ) {
    throw new BinaryFormatError('handshake is malformed');
  }
  const levels = { newest, oldest, ...(held !== undefined && { held }) };
  const who = { cluster, member, target, incarnation, dataDirectory, link };
  return { protocol, channel, ...who, levels, ...(locations && { locations }) };
}

function isNumber(value: unknown): value is number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= 0;
}

/** Why the other side is refused, for both members' logs; undefined if it is accepted. */
export function refusal(own: Handshake, theirs: Handshake): string | undefined {
  if (theirs.protocol !== own.protocol) {
    return `peer protocol ${theirs.protocol} is not ${own.protocol}: upgrade the older member`;
  }
  if (theirs.cluster !== own.cluster) {
    const advice = 'check --initial-cluster and token, and --data-dir after a restore';
    return `cluster ${theirs.cluster} is not ${own.cluster}: ${advice}`;
  }
  if (theirs.member === own.member) return `member ${own.member} is this member: check addresses`;
  if (theirs.target !== own.member) {
    return `expected member ${theirs.target}, found ${own.member}: check addresses`;
  }
  if (own.target !== 0 && theirs.member !== own.target) {
    return `expected member ${own.target}, found ${theirs.member}: check addresses`;
  }
  return undefined;
}
