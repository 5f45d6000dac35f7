import {
  BinaryWriter,
  type ByteString,
  fromByteString,
  LIMITS,
  toByteString,
  utf8Text,
} from '@lockstep/model';
import { type KeyStore, keyText, type LeaseName } from '@lockstep/replica';
import type { Lease, StateView } from '@lockstep/state-machine';
import { MEMBER } from '../acl/user-table.ts';
import { keySizes } from '../state/collections.ts';
import { DATABASES } from '../state/keyspace-numbers.ts';
import { keyspaceOf } from '../state/keyspaces.ts';
import { isSubscriptionLease } from '../state/subscription-table.ts';
import { type Collection, type CollectionKind, sizeOf } from '../state/value.ts';
import { isError, type Reply } from '../wire/reply.ts';
import { encodeTransaction } from './encoding.ts';
import { CommandExecution, runCommand } from './execution.ts';
import { settingsOf } from './key-settings.ts';

/** Roughly how many elements a preview shows. */
const SHOWN = '100';

const READS: Readonly<Record<CollectionKind, (key: ByteString) => ByteString[]>> = {
  hash: (key) => ['HSCAN', key, '0', 'COUNT', SHOWN],
  set: (key) => ['SSCAN', key, '0', 'COUNT', SHOWN],
  zset: (key) => ['ZSCAN', key, '0', 'COUNT', SHOWN],
  list: (key) => ['LRANGE', key, '0', String(Number(SHOWN) - 1)],
  stream: (key) => ['XRANGE', key, '-', '+', 'COUNT', SHOWN],
};

/** An element that is not UTF-8 is spelled as keys are. */
function textOf(element: ByteString): string {
  const text = utf8Text(fromByteString(element));
  return text.includes('\ufffd') ? keyText(element) : text;
}

function plain(reply: Reply): unknown {
  if (typeof reply === 'string') return textOf(reply);
  return Array.isArray(reply) ? reply.map(plain) : reply;
}

/** The first elements of a collection as JSON, with its type and size. */
function preview(state: StateView, db: number, key: ByteString, value: Collection) {
  const { kind } = value;
  const { time, wall } = state;
  const execution = new CommandExecution({ reader: state, time, wall, db, principal: MEMBER });
  const reply = plain(runCommand(execution, READS[kind](key)));
  const all = Array.isArray(reply) ? reply : [];
  const items = (kind === 'list' || kind === 'stream' ? all : (all[1] ?? [])) as unknown[];
  const isPaired = kind === 'hash' || kind === 'zset';
  const pairs = isPaired
    ? items.flatMap((item, at) => (at % 2 ? [] : [[item, items[at + 1]]]))
    : [];
  const shown = isPaired ? pairs.length : items.length;
  const size = value.marks?.length ?? sizeOf(value);
  return {
    value: Buffer.from(JSON.stringify(isPaired ? Object.fromEntries(pairs) : items)),
    facts: { type: kind, size: String(size), ...(shown < size && { shown: String(shown) }) },
  };
}

function keyStoreOf(db: number): KeyStore {
  const keyspace = keyspaceOf(db);
  return {
    name: db === 0 ? 'redis' : `redis/${db}`,
    keyspace,
    enforcesTenants: true,
    separators: ':/',
    sizes: (state) => keySizes(state, db, keyspace),
    *candidates(state) {
      for (const [key] of state.eachRecord(keyspace)) yield key;
    },
    read(state, key) {
      const record = state.get(keyspace, key);
      if (record === undefined) return undefined;
      const { value, createRevision, modRevision, lease, deadline } = record;
      const content =
        value.kind === 'string'
          ? { value: fromByteString(value.text), facts: { type: 'string' } }
          : preview(state, db, key, value);
      return { ...content, createRevision, modRevision, lease, deadline };
    },
    encode(_state, { key, value, ifRevision }) {
      const argv = value === undefined ? ['DEL', key] : ['SET', key, toByteString(value)];
      const watched = ifRevision === undefined ? [] : [{ db, key, revision: ifRevision }];
      const args = { client: undefined, watched, commands: [{ db, argv }] };
      const command = encodeTransaction(new BinaryWriter(256), MEMBER, args);
      if (command.length <= LIMITS.commandBytesMaxRedis) return command;
      return { refused: `key and value exceed ${LIMITS.commandBytesMaxRedis} bytes` };
    },
    settings: settingsOf(db),
    outcomeOf(result) {
      const replies = result as Reply;
      const reply: Reply = Array.isArray(replies) ? (replies.find(isError) ?? replies[0]) : replies;
      if (isError(reply)) return { refused: reply.text };
      if (!Array.isArray(replies)) return 'conflict';
      return reply === 0 && replies.length === 1 ? 'absent' : 'changed';
    },
  };
}

export const redisKeyStores: readonly KeyStore[] = Array.from({ length: DATABASES }, (_, db) =>
  keyStoreOf(db),
);

/** The id is that of `CLIENT ID`. A member's own lease for its subscriber counts is left out. */
export const nameRedisLease = (lease: Lease): LeaseName | undefined =>
  isSubscriptionLease(lease) ? undefined : { id: String(lease.id), kind: 'connection' };
