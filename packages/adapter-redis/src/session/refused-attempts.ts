// Recognizes a request for a lock that another client holds.
import type { ByteString } from '@lockstep/model';
import type { ClientSession } from '../local/client-session.ts';
import type { AwaitedLocks } from '../local/locks/awaited.ts';
import { commandWords } from '../procedures/encoding.ts';
import { keyspaceOf } from '../state/keyspaces.ts';
import { isClientLock, lockKey, REDISSON_HOLDER } from '../state/locks/recognize.ts';
import type { RedisRecord } from '../state/value.ts';
import { NO_SCRIPT } from '../wire/errors.ts';
import { type ErrorReply, isError, type Reply } from '../wire/reply.ts';
import type { LoggedCall } from './call.ts';

/** The index of the lock's key among a command's words. */
const KEY_AT: ReadonlyMap<string, number> = new Map([
  ['set', 1],
  ['setnx', 1],
  ['lock|acquire', 2],
  ['eval', 3],
  ['evalsha', 3],
]);

/** Redisson's script answers the time left, and aioredlock's an error. */
type Refusal = null | number | ErrorReply;

/** After NOSCRIPT a library sends the same call again, which would look like polling. */
export const mayBeRefusal = (reply: Reply): reply is Refusal =>
  reply === null || typeof reply === 'number' || (isError(reply) && reply.text !== NO_SCRIPT);

/** Call it for a command that changed nothing. */
export function noteRefusedAttempt(
  awaited: AwaitedLocks,
  { server, flow }: ClientSession,
  { spec: { name }, command, db }: LoggedCall,
  reply: Refusal,
): void {
  const at = KEY_AT.get(name);
  const isScript = at === 3;
  if (at === undefined || (reply && !isScript)) return;
  const words = commandWords(command!);
  const key = words[at];
  if (key === undefined || /^guard$/i.test(words[0]!)) return;
  if (name === 'set' && !words.slice(3).some((word) => /^nx$/i.test(word))) return;
  if (!isScript) awaited.refused(db, key);
  const { state } = server.replica;
  const record = state.get(keyspaceOf(db), key);
  if (!record || !(isClientLock(record) || state.lockNote(keyspaceOf(db), key))) return;
  const owner = isScript ? ownerInScript(words, record, reply) : words[at + 1];
  if (owner === undefined) return;
  const waiter = { key: lockKey(db, key), client: flow.client, owner };
  awaited.attempts.add(waiter, record.token, server.clock.monotonicMs());
}

/** A script that acquires gets a TTL, and an owner of the same form as the holder's. */
function ownerInScript(
  words: readonly ByteString[],
  { value }: RedisRecord,
  reply: Refusal,
): ByteString | undefined {
  const keys = Number(words[2]);
  const args = words.slice(3 + keys);
  if (keys < 1 || !args.some((word) => /^\d+$/.test(word))) return undefined;
  if (value.kind !== 'string')
    return reply && !isError(reply) ? args.find((word) => REDISSON_HOLDER.test(word)) : undefined;
  if (args.includes(value.text)) return undefined;
  return args.find(({ length }) => length === value.text.length);
}
