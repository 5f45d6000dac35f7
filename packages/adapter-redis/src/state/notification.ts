import type { ByteString, Token } from '@lockstep/model';
import type { ClusterOption, StateReader, Transaction } from '@lockstep/state-machine';
import type { Reply } from '../wire/reply.ts';
import type { Refusal } from './command.ts';
import { type CommandSpec, hasFlag } from './command.ts';

/** Name of this door in door events and gossip. */
export const DOOR = 'redis';

/** What the door's procedures say to every member. */
export type RedisDoorEvent =
  | MessageEvent
  | NotificationEvent
  | ScriptLogEvent
  | AuditEvent
  | CalledEvent
  | DeniedEvent
  | ForcedEvent
  | QueuedEvent
  | ReadEvent
  | TurnEvent
  | FlushedEvent
  | KillEvent
  | RefusedOwnerEvent;

/** redis.log of a script; written by the member whose client ran it. */
export interface ScriptLogEvent {
  readonly kind: 'script-log';
  /** 0 debug … 3 warning. */
  readonly level: number;
  readonly text: ByteString;
}

/** An administrative act; logged by the member whose client asked for it. */
export interface AuditEvent {
  readonly kind: 'audit';
  readonly action: string;
  readonly subject: ByteString;
}

export function audit(tx: Transaction, action: string, subject: ByteString): void {
  tx.emit(DOOR, { kind: 'audit', action, subject } satisfies AuditEvent);
}

/** A script calls a command; told only at the member whose client ran it, for MONITOR. */
export interface CalledEvent {
  readonly kind: 'called';
  readonly db: number;
  readonly argv: readonly ByteString[];
}

/** A script called what its user may not; noted by the member whose client ran it. */
export interface DeniedEvent {
  readonly kind: 'denied';
  readonly refusal: Refusal;
}

/** LOCK FORCE removes a lock in this transaction: LOCK HISTORY tells it from a release. */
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

/** An EXEC has come to a command of its connection; told only at the member that has this. */
export interface TurnEvent {
  readonly kind: 'turn';
  readonly connection: number;
  /** Of the commands in the entry. */
  readonly results: readonly Reply[];
}

/** CLIENT KILL at another member has named a subscriber. */
export interface KillEvent {
  readonly kind: 'kill';
  readonly connection: number;
}

/** FLUSHALL: those who track are told even when there was nothing. */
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

/** A published message. */
export interface MessageEvent {
  readonly kind: 'message';
  readonly channel: ByteString;
  readonly message: ByteString;
  /** Published with SPUBLISH: only for SSUBSCRIBE. */
  readonly sharded: boolean;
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

/** Letters of Redis' directive. Replicated, since it changes what apply emits. */
export const notifyKeyspaceEvents: ClusterOption<string> = {
  name: 'redis-notify-keyspace-events',
  default: '',
  doc: 'Keyspace notifications to send, in the format of notify-keyspace-events in Redis.',
  alphabet: KNOWN,
};

/** The directive in the order in which Redis shows it; undefined when a letter is unknown. */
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
  tx.emit(DOOR, payload);
}

/** Members of the first release tell of no missing key. */
const KEY_MISS_LEVEL = 2;

/** Whether a key that this command does not find makes a notification `keymiss`. */
export function tellsMisses(reader: StateReader, spec: CommandSpec): boolean {
  if (!reader.option(notifyKeyspaceEvents).includes('m')) return false;
  const reads = hasFlag(spec, 'readonly') && !hasFlag(spec, 'noscript');
  return reads && reader.featureLevel >= KEY_MISS_LEVEL && !/^(object|memory)\|/.test(spec.name);
}
