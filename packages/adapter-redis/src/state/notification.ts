import type { ByteString, Token } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import type { ClusterOption, StateReader, Transaction } from '@lockstep/state-machine';
import type { Reply } from '../wire/reply.ts';
import type { Denial } from './command.ts';
import { type CommandSpec, readsItsKeys } from './command.ts';

/** This adapter's name in events. */
export const REDIS_PROTOCOL = 'redis';

/** The events that this adapter's procedures emit at apply. */
export type RedisEvent =
  | MessageEvent
  | NotificationEvent
  | ScriptLogEvent
  | AuditEvent
  | CalledEvent
  | DeniedEvent
  | ForcedEvent
  | QueuedEvent
  | ReadEvent
  | LocalStepEvent
  | FlushedEvent
  | KillEvent
  | RefusedOwnerEvent;

/** Output of redis.log, written by the origin member. */
export interface ScriptLogEvent {
  readonly kind: 'script-log';
  /** 0 debug … 3 warning. */
  readonly level: number;
  readonly text: ByteString;
}

/** An administrative action, logged by the origin member. */
export interface AuditEvent {
  readonly kind: 'audit';
  readonly action: string;
  readonly subject: ByteString;
}

export function audit(tx: Transaction, action: string, subject: ByteString): void {
  tx.emit(REDIS_PROTOCOL, { kind: 'audit', action, subject } satisfies AuditEvent);
}

/** A script's call, for MONITOR. Emitted only on the origin member. */
export interface CalledEvent {
  readonly kind: 'called';
  readonly db: number;
  readonly argv: readonly ByteString[];
}

/** The ACL denied a script's call. The origin member records it in ACL LOG. */
export interface DeniedEvent {
  readonly kind: 'denied';
  readonly refusal: Denial;
}

/** LOCK FORCE removed a lock. LOCK HISTORY uses this to distinguish it from a release. */
export interface ForcedEvent {
  readonly kind: 'forced';
  readonly key: ByteString;
  readonly token: Token;
}

/** LOCK ACQUIRE joined the queue of a lock. */
export interface QueuedEvent {
  readonly kind: 'queued';
  readonly db: number;
  readonly key: ByteString;
  readonly owner: ByteString;
}

/** A script or EXEC of a connection with CLIENT TRACKING has read keys. */
export interface ReadEvent {
  readonly kind: 'read';
  readonly connection: number;
  readonly keys: readonly ByteString[];
}

/** An EXEC has reached a connection command. Emitted only on the origin member. */
export interface LocalStepEvent {
  readonly kind: 'turn';
  readonly connection: number;
  /** The results of the entry's data commands. */
  readonly results: readonly Reply[];
}

/** CLIENT KILL asks the member that has this subscriber to close it. */
export interface KillEvent {
  readonly kind: 'kill';
  readonly connection: number;
}

/** FLUSHALL invalidates tracking clients even if the databases were empty. */
export interface FlushedEvent {
  readonly kind: 'flushed';
}

/** An owner asked again for a lock that it holds, and was refused. */
export interface RefusedOwnerEvent {
  readonly kind: 'refused-owner';
  /** Database and key. */
  readonly lock: ByteString;
  readonly owner: ByteString;
}

export interface MessageEvent {
  readonly kind: 'message';
  readonly channel: ByteString;
  readonly message: ByteString;
  /** Published with SPUBLISH: only for SSUBSCRIBE. */
  readonly sharded: boolean;
  /** The sender owns this database, and so has channels of its own. */
  readonly within?: number | undefined;
  /** The server sent it about a key of this database, to all clients that use the database. */
  readonly about?: number;
}

/** A keyspace notification; the flags say which of its two channels are on. */
export interface NotificationEvent {
  readonly kind: 'notification';
  readonly db: number;
  readonly event: ByteString;
  readonly key: ByteString;
  readonly keyspace: boolean;
  readonly keyevent: boolean;
}

/** Classes that `A` stands for. */
const ALL_CLASSES = 'g$lshzxetd';
const KNOWN = `${ALL_CLASSES}KEAmn`;

/** Replicated, because it changes what apply emits. */
export const notifyKeyspaceEvents: ClusterOption<string> = {
  name: 'redis-notify-keyspace-events',
  default: '',
  doc: 'Keyspace notifications to send, in the format of notify-keyspace-events in Redis.',
  alphabet: KNOWN,
};

/** Puts the flags in the order in which Redis shows them. Undefined for an unknown letter. */
export function normalizeNotifyFlags(text: string): string | undefined {
  let flags = '';
  for (const letter of text) {
    if (!KNOWN.includes(letter)) return undefined;
    flags += letter === 'A' ? ALL_CLASSES : letter;
  }
  const has = (letter: string) => flags.includes(letter);
  const all = [...ALL_CLASSES].every(has);
  const classes = all ? 'A' : [...ALL_CLASSES].filter(has).join('');
  const rest = ['K', 'E', 'm', 'n'].filter(has).join('');
  return classes + rest;
}

export function hasNotifyFlag(reader: StateReader, letter: 'm' | 'n'): boolean {
  const flags = reader.option(notifyKeyspaceEvents);
  return flags !== '' && flags.includes(letter);
}

/** Emits a keyspace notification of class `letter` if that class is on. */
export function notifyKeyspace(
  tx: Transaction,
  db: number,
  letter: string,
  event: ByteString,
  key: ByteString,
): void {
  const flags = tx.option(notifyKeyspaceEvents);
  if (flags === '') return;
  const all = flags.includes('A') && ALL_CLASSES.includes(letter);
  if (!all && !flags.includes(letter)) return;
  const keyspace = flags.includes('K');
  const keyevent = flags.includes('E');
  if (!keyspace && !keyevent) return;
  const payload: NotificationEvent = {
    kind: 'notification',
    db,
    event,
    key,
    keyspace,
    keyevent,
  };
  tx.emit(REDIS_PROTOCOL, payload);
}

/** Whether this command emits `keymiss` for a key that it does not find. */
export function reportsMisses(reader: StateReader, spec: CommandSpec): boolean {
  if (!hasNotifyFlag(reader, 'm')) return false;
  const reads = readsItsKeys(spec);
  return reads && reader.featureLevel >= SINCE.redisEvents && !/^(object|memory)\|/.test(spec.name);
}
