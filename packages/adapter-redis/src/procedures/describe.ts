import type { ByteString } from '@lockstep/model';
import { FEATURE_LEVEL } from '@lockstep/model';
import { resolveCommand } from '../commands/command-table.ts';
import { keysOf, type Resolve } from '../state/command-keys.ts';
import type { QueuedCommand } from './queued-commands.ts';

const resolve: Resolve = (argv) => resolveCommand(argv, FEATURE_LEVEL);

/** The names come from the command table, so no argument but a key is shown. */
export function describeCommands(commands: readonly QueuedCommand[]): {
  name: string;
  keys: ByteString[];
} {
  const names = new Set<string>();
  const keys = commands.flatMap(({ db, argv }) => {
    const spec = resolve(argv);
    if ('kind' in spec) return [];
    names.add(`redis/${db} ${spec.name.replace('|', ' ').toUpperCase()}`);
    return keysOf(spec, argv, resolve) ?? [];
  });
  return { name: [...names].join(' + ') || 'redis EXEC', keys };
}
