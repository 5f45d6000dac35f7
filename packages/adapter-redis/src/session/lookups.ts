import { noteProgress } from '@lockstep/model';
import { resolveCommand } from '../commands/command-table.ts';
import type { ClientSession, ServerContext } from '../local/client-session.ts';
import { commandWords } from '../procedures/encoding.ts';
import { keysOf } from '../state/command-keys.ts';
import { keyspaceOf } from '../state/keyspaces.ts';
import { reportsMisses } from '../state/notification.ts';
import { lockOfVirtualKey } from '../state/virtual-token.ts';
import { isError, type Reply } from '../wire/reply.ts';
import type { LoggedCall, ReadCall } from './call.ts';

/** Counts a read's hits and misses. Call it while the state is still the one that was read. */
export function countLookups(
  { server, principal }: ClientSession,
  call: LoggedCall | ReadCall,
  reply: Reply,
): void {
  const { spec } = call;
  if (isError(reply) && !reply.text.startsWith('WRONGTYPE')) return;
  // Fast path: the reply of GET shows whether the key exists.
  if (spec.name === 'get' && (reply !== null || !reportsMisses(server.replica.state, spec))) {
    count(server, reply !== null);
    return;
  }
  const { state } = server.replica;
  const { sent, db } = call;
  const argv = sent instanceof Uint8Array ? commandWords(sent) : sent;
  const keys = keysOf(spec, argv, (words) => resolveCommand(words, state.featureLevel));
  const isReported = reportsMisses(state, spec);
  for (const key of keys ?? []) {
    noteProgress();
    const isFound = state.get(keyspaceOf(db), lockOfVirtualKey(state, key) ?? key) !== undefined;
    count(server, isFound);
    if (!isFound && isReported) server.keyMisses.notify(db, key, principal);
  }
}

function count({ statistics }: ServerContext, isFound: boolean): void {
  if (isFound) statistics.hits++;
  else statistics.misses++;
}
