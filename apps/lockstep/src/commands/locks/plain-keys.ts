// A program can treat any key as a lock: the worker that creates the key holds the lock. Without a
// TTL, lease or session, such a key looks like a setting, so the lock commands do not count it as
// held. If its worker dies, it stays for ever. The commands therefore name any key that has the
// lock's name, and leave the decision to the operator.

import type { KeyRecord, LockDetail, ProtocolList } from '@lockstep/admin/api';
import { printable } from '@lockstep/model';
import { commandLine, named } from '@lockstep/model/names';
import { askAny, pathWith } from '../../client/admin-client.ts';
import { AdminFailure } from '../../client/admin-failure.ts';
import { suggested } from '../../client/suggested-command.ts';

const VALUE_SHOWN_MAX = 80;

export interface PlainKey {
  /** As `--protocol` of `lockstep get` takes it, such as `redis/3`. */
  readonly protocol: string;
  readonly key: string;
  readonly revision: number;
  /** A sentence that describes the key, and gives the next command. */
  readonly advice: string;
}

/** The keys with this name, in the protocols that `isWanted` accepts. */
export async function findPlainKeys(
  addresses: readonly string[],
  name: string,
  isWanted: (protocol: string) => boolean,
): Promise<PlainKey[]> {
  const { protocols } = await askAny<ProtocolList>(addresses, '/api/protocols');
  const searches = protocols.map(async ({ name: store, partOf }): Promise<PlainKey[]> => {
    const database = /\/(\d+)$/.exec(store)?.[1];
    // Consul's services are not keys.
    if (!isWanted(partOf ?? store) || (partOf !== undefined && database === undefined)) return [];
    // The lock commands write `3:job` for the key `job` in database 3.
    const isListedName = database !== undefined && name.startsWith(`${database}:`);
    const key = isListedName ? name.slice(database.length + 1) : name;
    const record = await readKey(addresses, store, key);
    if (record === undefined) return [];
    const lock = `${database}:${key}`;
    const inspect = quoted(commandLine`lockstep inspect ${named(lock)}`);
    const advice =
      partOf !== undefined && (await isHeld(addresses, partOf, lock))
        ? `The ${store} key '${key}' is held as the lock '${lock}': ${inspect}`
        : adviceFor(store, record);
    return [
      { protocol: store, key: record.key, revision: record.modRevision, advice: printable(advice) },
    ];
  });
  const found = (await Promise.all(searches)).flat();
  // The keys of a bridged lock only show its holder.
  if (found.length > 0 && (await isHeld(addresses, 'bridge', name))) return [];
  // For a tenant with a database, `redis` and `redis/N` are the same store.
  return found.filter((one, at) => !found.slice(at + 1).some((other) => isSame(one, other)));
}

const isSame = (a: PlainKey, b: PlainKey): boolean =>
  a.key === b.key && a.revision === b.revision && b.protocol.startsWith(`${a.protocol}/`);

/** Undefined if the key does not exist, or if the caller may not read it. */
async function readKey(
  addresses: readonly string[],
  protocol: string,
  key: string,
): Promise<KeyRecord | undefined> {
  try {
    return await askAny<KeyRecord>(addresses, pathWith('/api/key', { protocol, key }));
  } catch (error) {
    if (error instanceof AdminFailure && (error.status === 403 || error.status === 404)) return;
    throw error;
  }
}

async function isHeld(
  addresses: readonly string[],
  protocol: string,
  name: string,
): Promise<boolean> {
  const lock = await askAny<LockDetail>(addresses, pathWith('/api/lock', { protocol, name }));
  return lock.holders.length > 0;
}

function adviceFor(protocol: string, record: KeyRecord): string {
  const { key, value, modRevision, facts } = record;
  const text = 'text' in value ? value.text : `base64:${value.base64}`;
  const shown = text.length > VALUE_SHOWN_MAX ? `${text.slice(0, VALUE_SHOWN_MAX)}…` : text;
  const exists = `The ${protocol} key '${key}' exists, with the value '${shown}'.`;
  if (Number(facts.children) > 0) {
    const children = named(`${key}/`);
    const list = quoted(commandLine`lockstep get --protocol ${protocol} --prefix ${children}`);
    return `${exists} If your program uses its children as a lock, list them: ${list}`;
  }
  // The revision spares a worker that has created the key again in the meantime.
  const remove = quoted(
    commandLine`lockstep del --protocol ${protocol} --if-revision ${modRevision} ${named(key)}`,
  );
  const step = 'If your program uses this key as a lock, stop its holder and free it';
  return `${exists} ${step}: ${remove}`;
}

const quoted = (command: string): string => `\`${suggested(command)}\``;
