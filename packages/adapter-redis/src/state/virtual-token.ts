import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import { type ClusterOption, isClosed, type StateReader, withValue } from '@lockstep/state-machine';
import { type CommandSpec, type Execution, hasFlag } from './command.ts';
import { keysOf } from './command-keys.ts';
import { keyspaceOf } from './keyspaces.ts';
import { noteUseAsLock } from './locks/value-use.ts';
import type { RedisRecord } from './value.ts';

/** Lets any client library read a token with a plain GET. */
export const fenceKeySuffix: ClusterOption<string> = {
  name: 'redis-fence-key-suffix',
  default: '',
  doc: 'If set to `:fence`, reading `NAME:fence` returns the fencing token of NAME.',
  since: SINCE.redisOptions,
};

/** The lock whose token a virtual key shows. Undefined for ordinary keys. */
export function lockOfVirtualKey(reader: StateReader, key: ByteString): ByteString | undefined {
  const suffix = reader.option(fenceKeySuffix);
  if (suffix === '' || !key.endsWith(suffix)) return undefined;
  return key.slice(0, -suffix.length);
}

/** A string record with the token. It exists while the lock is held. */
export function virtualRecord(
  reader: StateReader,
  db: number,
  lock: ByteString,
): RedisRecord | undefined {
  const record = reader.get(keyspaceOf(db), lock);
  if (record === undefined || isClosed(reader, keyspaceOf(db), lock)) return undefined;
  noteUseAsLock(record);
  const { absolute } = record.value;
  const value = { kind: 'string', text: String(record.token) } as const;
  return withValue(record, absolute === undefined ? value : { ...value, absolute });
}

/** The virtual key that a command would write, if any. Scripts may declare one to read it. */
export function writtenVirtualKey(
  execution: Execution,
  spec: CommandSpec,
  argv: readonly ByteString[],
): ByteString | undefined {
  if (spec.wraps !== undefined || hasFlag(spec, 'noscript') || !hasFlag(spec, 'write'))
    return undefined;
  const isOn = execution.reader.option(fenceKeySuffix) !== '';
  return isOn ? firstVirtualKey(execution, spec, argv) : undefined;
}

function firstVirtualKey(
  execution: Execution,
  spec: CommandSpec,
  argv: readonly ByteString[],
): ByteString | undefined {
  const { reader } = execution;
  const keys = keysOf(spec, argv, (words) => execution.resolve(words)) ?? [];
  return keys.find((key) => lockOfVirtualKey(reader, key) !== undefined);
}
