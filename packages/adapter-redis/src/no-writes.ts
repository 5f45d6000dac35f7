import type { ByteString } from '@lockstep/model';
import type { StateReader } from '@lockstep/state-machine';
import { MEMBER } from './acl/user-table.ts';
import type { CommandSpec } from './command.ts';
import { CommandExecution } from './execution.ts';
import { functionId, libraryIn } from './function-library.ts';
import { functionKeyspace, scriptKeyspace } from './keyspaces.ts';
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
  // A library that is read sees neither time nor keys.
  const execution = new CommandExecution({ reader, time: 0, wall: 0, db: 0, principal: MEMBER });
  const id = functionId(name);
  let flags: readonly ByteString[] | undefined;
  reader.range(functionKeyspace, '', undefined, (_, record) => {
    flags = libraryIn(execution, record).functions.get(id)?.flags;
    return flags === undefined;
  });
  return flags ?? [];
}
