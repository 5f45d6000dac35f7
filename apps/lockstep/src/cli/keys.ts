import { type Command, Option as Flag } from 'commander';
import type { ChangeOptions, KeyOptions } from '../commands/keys/keys.ts';
import type { WatchOptions } from '../commands/keys/watch.ts';
import { withNames } from './names.ts';
import { adminOption, outputOption, protocolOption, reasonOption } from './shared-flags.ts';
import { wholeNumber } from './values.ts';

const loadKeyCommands = () => import('../commands/keys/keys.ts');
const positive = wholeNumber(1, Number.MAX_SAFE_INTEGER);
const ifRevisionOption = (): Flag =>
  new Flag('--if-revision <n>', 'Fail unless the key was last changed at this revision.').argParser(
    wholeNumber(0, Number.MAX_SAFE_INTEGER),
  );

/** Adds a command with the options that all commands of the group "Keys" take. */
export const addKeyCommand = (
  program: Command,
  usage: string,
  description: string,
  noun: 'key' | 'keys',
): Command =>
  withNames(program.command(usage))
    .description(description)
    .addOption(adminOption())
    .addOption(protocolOption(`Protocol of the ${noun}. Defaults to etcd.`))
    .addOption(outputOption());

export function declareKeys(program: Command): void {
  const keyCommand = (usage: string, description: string): Command =>
    addKeyCommand(program, usage, description, 'key');

  keyCommand('get <key>', 'Print the value of a key, or list the keys with a prefix.')
    .option('--prefix', 'List all keys that begin with <key>.')
    .addOption(
      new Flag('--limit <n>', 'List at most this many. Implies --prefix.')
        .argParser(positive)
        .implies({ prefix: true }),
    )
    .addOption(
      new Flag('--rev <n>', 'Read an etcd key as of this revision.')
        .argParser(positive)
        .conflicts(['prefix', 'limit']),
    )
    .addHelpText('after', '\nA pipe gets the exact bytes of a value.')
    .action(async (key: string, flags: KeyOptions & { prefix?: true }) => {
      const { printKey, printKeys } = await loadKeyCommands();
      await (flags.prefix ? printKeys : printKey)(key, flags);
    });

  keyCommand('put <key> [value]', 'Set a key. Without a value, read it from standard input.')
    .addOption(ifRevisionOption())
    .addOption(reasonOption())
    .action(async (key: string, value: string | undefined, flags: ChangeOptions) =>
      (await loadKeyCommands()).putKey(key, value, flags),
    );

  keyCommand('del <key>', 'Delete a key.')
    .addOption(ifRevisionOption())
    .addOption(reasonOption())
    .action(async (key: string, flags: ChangeOptions) =>
      (await loadKeyCommands()).deleteKey(key, flags),
    );

  keyCommand('watch <key>', 'Print the changes of a key until Ctrl-C, one line each.')
    .option('--prefix', 'Watch all keys that begin with <key>.')
    .option('--rev <n>', 'Start at this revision of etcd keys.', positive)
    .action(async (key: string, flags: WatchOptions) => {
      const { watchKeys } = await import('../commands/keys/watch.ts');
      await watchKeys(key, flags);
    });
}
