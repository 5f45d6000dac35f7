// Names on the command line are literal. The commands get them as the admin API spells them.
import { LockstepError } from '@lockstep/model';
import { headOfAbbreviation, isSpelling, shownName, spellingOf } from '@lockstep/model/names';
import type { Command } from 'commander';

type Given = string | { readonly prefix: string } | readonly Given[] | undefined;

interface Names {
  /** Whether the first argument is a name. `lock`: it may also be an abbreviation. */
  readonly argument?: 'name' | 'lock' | 'none';
  /** The options that have names, as commander calls them. */
  readonly options?: readonly string[];
}

/** Adds `--escaped`, and spells the command's names before its action runs. */
export function withNames(command: Command, names: Names = {}): Command {
  const { argument = 'name', options = [] } = names;
  return command
    .option('--escaped', 'Read \\xNN in a name as one byte, as lists show it.')
    .hook('preAction', () => {
      const spell = (text: string): string =>
        command.opts().escaped ? checkedSpelling(text, argument === 'lock') : literal(text);
      const spellAll = (given: Given): Given => {
        if (typeof given !== 'object') return given && spell(given);
        return 'prefix' in given ? { ...given, prefix: spell(given.prefix) } : given.map(spellAll);
      };
      if (argument !== 'none') command.processedArgs[0] = spellAll(command.processedArgs[0]);
      for (const option of options)
        command.setOptionValue(option, spellAll(command.getOptionValue(option)));
      command.setOptionValue('escaped', undefined);
    });
}

const refusal = (text: string, why: string): LockstepError =>
  new LockstepError('INVALID_OPTION', 'name', `'${shownName(text)}'`, why);

function literal(text: string): string {
  // Node has replaced the invalid bytes, so the text would name another key.
  if (!text.includes('\ufffd')) return spellingOf(text);
  throw refusal(text, 'it is not UTF-8. Pass --escaped, and write each such byte as \\xNN');
}

function checkedSpelling(text: string, mayAbbreviate: boolean): string {
  const head = mayAbbreviate ? headOfAbbreviation(text) : undefined;
  if (isSpelling(head ?? text) && !text.includes('\ufffd')) return text;
  throw refusal(text, 'with --escaped, write each special byte as \\xNN, and a backslash as \\x5c');
}
