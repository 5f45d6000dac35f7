import type { ByteString } from '@lockstep/model';
import type { StateReader } from '@lockstep/state-machine';
import type { CommandSpec } from '../state/command.ts';
import { functionId } from '../state/kept-library.ts';
import { functionKeyspace, scriptKeyspace } from '../state/keyspaces.ts';
import { declaresNoWrites } from './lua.ts';

/** Whether the command calls a script or function that has the flag `no-writes`. */
export function callsNoWrites(
  reader: StateReader,
  { name }: CommandSpec,
  [, called = '']: readonly ByteString[],
): boolean {
  if (name === 'eval') return declaresNoWrites(called);
  if (name === 'fcall') return functionFlags(reader, called).includes('no-writes');
  const script = name === 'evalsha' ? reader.get(scriptKeyspace, called.toLowerCase()) : undefined;
  return script !== undefined && declaresNoWrites(script.value.body);
}

function functionFlags(reader: StateReader, name: ByteString): readonly ByteString[] {
  const id = functionId(name);
  let flags: readonly ByteString[] | undefined;
  reader.range(functionKeyspace, '', undefined, (_, record) => {
    flags = record.value.functions.get(id)?.flags;
    return flags === undefined;
  });
  return flags ?? [];
}
