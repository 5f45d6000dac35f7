import { resolveCommand } from '../commands/command-table.ts';
import type { Door } from '../local/door-session.ts';
import { commandWords } from '../procedures/procedures.ts';
import { hasFlag } from '../state/command.ts';
import { keysOf } from '../state/command-keys.ts';
import { keyspaceOf } from '../state/keyspaces.ts';
import { tellsMisses } from '../state/notification.ts';
import { lockOfVirtualKey } from '../state/virtual-token.ts';
import { isError, type Reply } from '../wire/reply.ts';
import type { LoggedSlot, ReadSlot } from './slot.ts';

/** Counts a read's hits and misses. Call it while the state is still the one that was read. */
export function countLookups(door: Door, slot: LoggedSlot | ReadSlot, reply: Reply): void {
  const { spec } = slot;
  // WATCH and scripts name keys that they need not read.
  if (!hasFlag(spec, 'readonly') || hasFlag(spec, 'noscript')) return;
  if (isError(reply) && !reply.text.startsWith('WRONGTYPE')) return;
  // Fast path: the reply of GET shows whether the key exists.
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
