import type { ByteString, Token } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import {
  type ClusterOption,
  FENCED_WRITE,
  isClosed,
  type Transaction,
} from '@lockstep/state-machine';
import { CommandError, NOT_AN_INTEGER } from '../wire/errors.ts';
import { parseInteger } from '../wire/integer.ts';
import type { Execution } from './command.ts';
import { keyspaceOf } from './keyspaces.ts';
import { REDIS_PROTOCOL } from './notification.ts';
import type { RedisRecord } from './value.ts';

/** Throws `not an integer` for anything but a non-negative safe integer. */
export function parseToken(text: ByteString): Token {
  const token = parseInteger(text);
  if (typeof token !== 'number' || token < 0) throw new CommandError(NOT_AN_INTEGER);
  return token;
}

/** The record of a lock, unless it is free or closed. */
export function heldLock(execution: Execution, key: ByteString): RedisRecord | undefined {
  const { reader, db } = execution;
  return isClosed(reader, keyspaceOf(db), key) ? undefined : execution.get(key);
}

/** The fence resource of a key, for SET … IFTOKEN. GUARD HIGH takes its resource as an argument. */
export function keyFence(db: number, key: ByteString): ByteString {
  return `redis/${db}/${key}`;
}

/** The stored name of a resource that a client names. A database's owner has names of its own. */
export function namedFence({ tenant }: Execution, name: ByteString): ByteString {
  const db = tenant?.database;
  if (db === undefined) return name;
  const ofKeys = [keyFence(0, ''), keyFence(db, '')].find((prefix) => name.startsWith(prefix));
  return ofKeys === undefined ? `redis/${db}:${name}` : keyFence(db, name.slice(ofKeys.length));
}

/** A token that the cluster never issued, such as a timestamp, would lock out every real holder. */
export const futureTokens: ClusterOption<string> = {
  name: 'redis-future-tokens',
  default: 'refuse',
  doc: "Whether GUARD HIGH and SET IFTOKEN accept tokens above the cluster's revision.",
  choices: ['accept', 'refuse'],
  since: SINCE.redisFences,
};

const futureTokensOfLevel10: ClusterOption<string> = { ...futureTokens, default: 'accept' };

function refusesFutureTokens(tx: Transaction): boolean {
  const option = tx.featureLevel < SINCE.issuedTokens ? futureTokensOfLevel10 : futureTokens;
  return tx.option(option) === 'refuse';
}

/** Throws FENCED for a token below the resource's high-water mark. A higher one raises the mark. */
export function admitToken(
  tx: Transaction,
  resource: ByteString,
  shown: ByteString,
  token: Token,
): void {
  if (token > tx.revision && refusesFutureTokens(tx)) {
    tx.emit(FENCED_WRITE, REDIS_PROTOCOL);
    throw new CommandError(
      `FENCED Token ${token} for '${shown}' is above the cluster's revision ${tx.revision}: ` +
        'use the token of a lock of this cluster',
    );
  }
  const highest = tx.fence(resource);
  if (token < highest) {
    tx.emit(FENCED_WRITE, REDIS_PROTOCOL);
    throw new CommandError(`FENCED Stale token ${token} for '${shown}', highest is ${highest}`);
  }
  if (token > highest) tx.raiseFence(resource, token);
}

/** Only GUARD HIGH records the token as a high-water mark. */
export function raisesFence(argv: readonly ByteString[]): boolean {
  return argv[1]?.toUpperCase() === 'HIGH';
}
