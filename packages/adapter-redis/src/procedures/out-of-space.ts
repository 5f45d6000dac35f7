import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import type { StateReader } from '@lockstep/state-machine';
import type { CommandSpec } from '../state/command.ts';
import { keyspaceOf } from '../state/keyspaces.ts';

/**
 * Whether a full store refuses a command before it runs. Locks are renewed and released by commands
 * that could also add data (SET XX, HINCRBY), so a command on an existing key runs, and the state
 * machine undoes it if it did add data.
 */
export function isRefusedWhenFull(
  state: StateReader,
  db: number,
  spec: CommandSpec,
  argv: readonly ByteString[],
): boolean {
  if (!spec.flags.includes('denyoom')) return false;
  if (state.featureLevel < SINCE.memoryLimit) return true;
  const [first] = spec.keys;
  const key = first === 0 ? undefined : argv[first];
  return key === undefined || state.get(keyspaceOf(db), key) === undefined;
}
