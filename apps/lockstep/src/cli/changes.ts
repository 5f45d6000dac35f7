import type { Command } from 'commander';
import type { EraseFlags } from '../commands/keys/changes/erase.ts';
import type { ListFlags } from '../commands/keys/changes/list.ts';
import type { RollbackFlags } from '../commands/keys/changes/rollback.ts';
import type { TrackFlags } from '../commands/keys/changes/track.ts';
import { someText } from './history.ts';
import { addKeyCommand } from './keys.ts';
import { reasonOption } from './shared-flags.ts';
import { printAssumed, type TypedTime, typedTimeOf } from './time.ts';
import { wholeNumber } from './values.ts';

function targetOf(text: string): number | TypedTime {
  if (/^\d+$/.test(text)) return wholeNumber(0, Number.MAX_SAFE_INTEGER)(text);
  return typedTimeOf(text);
}

export function declareChanges(program: Command): void {
  const command = (name: string, description: string): Command =>
    addKeyCommand(program, name, description, 'keys');
  const keyCommand = (name: string, description: string): Command =>
    command(name, description)
      .argument('<key>', 'A key, or a prefix that ends with /, : or *.', someText)
      .option('--prefix', 'Take <key> as a prefix: /app then includes /apple.');

  command('track', 'Record the changes of the keys with a prefix, or list the tracked prefixes.')
    .argument('[prefix]', "The prefix. '*' is all keys.", someText)
    .option('--remove', 'Stop tracking the prefix.')
    .addOption(reasonOption())
    .action(async (prefix: string | undefined, flags: TrackFlags) => {
      const { track } = await import('../commands/keys/changes/track.ts');
      await track(prefix, flags);
    });

  keyCommand('changes', 'Show who changed tracked keys, when and why, with the differences.')
    .option('--since <time>', 'Only changes from this time on, such as 5m or 12:11.', (text) =>
      typedTimeOf(text),
    )
    .option(
      '--before <cursor>',
      'Show the next page. The previous one prints its cursor.',
      someText,
    )
    .option('--limit <n>', 'Show the newest n changes.', wholeNumber(1, 1000), 100)
    .action(async (key: string, flags: ListFlags & { since?: TypedTime }) => {
      printAssumed(flags.since);
      const { listChanges } = await import('../commands/keys/changes/list.ts');
      await listChanges(key, flags.since?.from, flags);
    });

  keyCommand('rollback', 'Put tracked keys back as they were, in one transaction.')
    .requiredOption('--to <time|revision>', 'A revision, or a time such as 5m or 12:11.', targetOf)
    .option('--dry-run', 'Only show the difference.')
    .option('--partial', 'If a key cannot be restored, roll back the others and exit with 1.')
    .option('-y, --yes', 'Do not ask.')
    .addOption(reasonOption())
    .action(async (key: string, { to, ...flags }: RollbackFlags & { to: number | TypedTime }) => {
      if (typeof to !== 'number') printAssumed(to);
      const { rollBack } = await import('../commands/keys/changes/rollback.ts');
      await rollBack(key, typeof to === 'number' ? { toRevision: to } : { toTime: to.from }, flags);
    });

  keyCommand('erase', 'Erase the recorded old values of tracked keys, such as a leaked password.')
    .option('-y, --yes', 'Do not ask.')
    .addOption(reasonOption())
    .action(async (key: string, flags: EraseFlags) => {
      const { erase } = await import('../commands/keys/changes/erase.ts');
      await erase(key, flags);
    });
}
