import { hasFlag } from './command.ts';
import { keysOf } from './command-keys.ts';
import { resolveCommand } from './command-table.ts';
import type { Door } from './door-session.ts';
import { keyspaceOf } from './keyspaces.ts';
import { tellsMisses } from './notification.ts';
import { commandWords } from './procedures.ts';
import { isError, type Reply } from './reply.ts';
import type { LoggedSlot, ReadSlot } from './slot.ts';
import { lockOfVirtualKey } from './virtual-token.ts';

/** Counts the keys that a read has found and missed, while the state is still the one it saw. */
export function countLookups(door: Door, slot: LoggedSlot | ReadSlot, reply: Reply): void {
  const { spec } = slot;
  // WATCH and scripts name keys that they need not read.
  if (!hasFlag(spec, 'readonly') || hasFlag(spec, 'noscript')) return;
  if (isError(reply) && !reply.text.startsWith('WRONGTYPE')) return;
  // The most frequent read tells by its reply, without a second look.
  if (spec.name === 'get' && (reply !== null || !tellsMisses(door.replica.state, spec))) {
    count(door, reply !== null);
    return;
  }
  const { state } = door.replica;
  const { sent, db } = slot;
  const argv = sent instanceof Uint8Array ? commandWords(sent) : sent;
  const keys = keysOf(spec, argv, (words) => resolveCommand(words, state.featureLevel));
  const isTold = tellsMisses(state, spec);
  for (const key of keys ?? []) {
    const isFound = state.get(keyspaceOf(db), lockOfVirtualKey(state, key) ?? key) !== undefined;
    count(door, isFound);
    if (!isFound && isTold) door.keyMisses.tell(db, key);
  }
}

function count({ statistics }: Door, isFound: boolean): void {
  if (isFound) statistics.hits++;
  else statistics.misses++;
}
