import type { ByteString } from '@lockstep/model';
import type { Transaction } from '@lockstep/state-machine';
import { resolveInLog } from '../commands/command-table.ts';
import { keysOf } from '../state/command-keys.ts';
import { keyspaceOf } from '../state/keyspaces.ts';
import { isError, isQueued, type Reply } from '../wire/reply.ts';

/** Scripts count, because many lock libraries only ask EXISTS before they give up. */
const ATTEMPTS = new Set(['setnx', 'msetnx', 'hsetnx', 'lock|acquire', 'eval', 'evalsha', 'fcall']);
/** SET has no more words than this before NX. */
const SET_WORDS_MAX = 16;

/** For a command that wrote nothing: if it tried to take a bridged lock, its place gets a turn. */
export function noteRefusedAttempt(
  tx: Transaction,
  db: number,
  argv: readonly ByteString[],
  reply: Reply,
): void {
  const resolve = (words: readonly ByteString[]) => resolveInLog(words, tx.featureLevel);
  const spec = resolve(argv);
  if ('kind' in spec || isError(reply) || isQueued(reply)) return;
  const isNx = (word: ByteString): boolean => /^nx$/i.test(word);
  const isAttempt =
    spec.name === 'set' ? argv.slice(3, SET_WORDS_MAX).some(isNx) : ATTEMPTS.has(spec.name);
  if (!isAttempt) return;
  for (const key of keysOf(spec, argv, resolve) ?? []) tx.bridge?.refused(keyspaceOf(db), key);
}
