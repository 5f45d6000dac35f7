// Commander silently keeps the last value of a repeated flag. Here a flag collects its values
// or warns. Addresses and allow-lists do not collect: scripts override them with a later flag, and
// the earlier value would open a port, admit a client or send the command to another cluster.
import { isDeepStrictEqual } from 'node:util';
import type { Command, Option as Flag } from 'commander';

/** Makes a flag collect its values. The first one replaces the default. */
export function repeatable(flag: Flag): Flag {
  const parse = flag.parseArg ?? ((text: string): unknown => text);
  flag.description += ' Can be repeated.';
  return flag.argParser((text, earlier: unknown) => {
    const kept = earlier === flag.defaultValue ? [] : (earlier ?? []);
    return [...new Set([kept, parse(text, undefined)].flat())];
  });
}

/** Warns when a flag loses an earlier value. It prints no value, because that may be a secret. */
export function warnOfRepeatedFlags(commands: readonly Command[]): void {
  // All commands share these, because some flags may come both before and after a subcommand.
  const given = new Map<string, unknown>();
  const warned = new Set<string>();
  for (const command of commands) {
    for (const flag of command.options.filter((one) => one.required || one.optional)) {
      const name = flag.name();
      command.on(`option:${name}`, () => {
        const value: unknown = command.getOptionValue(flag.attributeName());
        if (given.has(name) && !warned.has(name) && !continuesList(value, given.get(name))) {
          warned.add(name);
          const takesCommas = flag.flags.includes(',…') || flag.description.includes('commas');
          const hint = takesCommas ? '; separate several values with commas' : '';
          console.error(`warning: --${name} is repeated, and only its last value is used${hint}`);
        }
        given.set(name, value);
      });
    }
  }
}

const continuesList = (value: unknown, earlier: unknown): boolean =>
  Array.isArray(value) &&
  Array.isArray(earlier) &&
  isDeepStrictEqual(value.slice(0, earlier.length), earlier);
