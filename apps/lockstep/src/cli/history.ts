import { type Command, Option as Flag, InvalidArgumentError } from 'commander';
import type { HistoryFlags } from '../commands/locks/history.ts';
import { withNames } from './names.ts';
import { adminOption, outputOption, protocolOption } from './shared-flags.ts';
import { printAssumed, type TypedTime, typedTimeOf } from './time.ts';
import { wholeNumber } from './values.ts';

/** An unset shell variable must not select everything. */
export function someText(text: string): string {
  if (text === '') throw new InvalidArgumentError('cannot be empty');
  return text;
}

type Times = Partial<Record<'at' | 'since' | 'until', TypedTime>>;

export function declareHistory(program: Command): void {
  const time = (flag: string, doc: string): Flag =>
    new Flag(`${flag} <time>`, doc).argParser((text) => typedTimeOf(text, flag === '--until'));
  withNames(program.command('history'), { options: ['holder'] })
    .argument('[name]', "The lock, or a prefix such as 'job:*'. Defaults to all.", someText)
    .description('Show who held a lock and how each hold ended, beside the events of the cluster.')
    .addOption(adminOption())
    .addOption(
      time('--at', "Only holds at this time, such as 5m, 03:12 or '2026-03-01 03:12Z'.").conflicts([
        'since',
        'until',
      ]),
    )
    .addOption(time('--since', 'Only holds that had not ended before this time.'))
    .addOption(time('--until', 'Only holds that had begun by this time.'))
    .option(
      '--token <n>',
      'Only the hold with this token.',
      wholeNumber(0, Number.MAX_SAFE_INTEGER),
    )
    .option(
      '--holder <text>',
      "Only holders with this text in their name, or in their client's address or name.",
      someText,
    )
    .option('--lost', 'Only holds that ended without a release.')
    .addOption(protocolOption('Only this protocol.'))
    .option(
      '--before <cursor>',
      'Show the next page. The previous one prints its cursor.',
      someText,
    )
    .option('--limit <n>', 'Show the newest n holds.', wholeNumber(1, 1000), 100)
    .addOption(
      new Flag('-f, --follow', 'Print new records until Ctrl-C.').conflicts([
        'at',
        'until',
        'before',
      ]),
    )
    .addOption(outputOption())
    .action(async (name: string | undefined, given: Omit<HistoryFlags, keyof Times> & Times) => {
      const { at, since, until, ...flags } = given;
      printAssumed(at, since, until);
      const range = { since: (since ?? at)?.from, until: (until ?? at)?.until };
      const { showHistory } = await import('../commands/locks/history.ts');
      await showHistory(name, {
        ...flags,
        ...(at && at.from === at.until ? { at: at.from } : range),
      });
    });
}
