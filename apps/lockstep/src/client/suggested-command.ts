// A command that Lockstep suggests must reach the same cluster as the command that printed it.
import { shellWord } from './output.ts';

type Flags = readonly (readonly [flag: string, value: string])[];

let typed: Flags = [];
let wrapper: string | undefined;

/** `run` is the script from `lockstep init` that this command was started through, if any. */
export function rememberConnection(flags: Flags, run: string | undefined): void {
  typed = flags;
  wrapper = run || undefined;
}

export const runScript = (): string | undefined => wrapper;

/** The command with the user's own address and credential flags. */
export function suggested(command: string): string {
  const isCurl = /^curl .*https:/.test(command);
  if (!isCurl && !/^lockstep (?!serve|recover|config|certs|init)/.test(command)) return command;
  const [head = '', operands = ''] = command.split(/( -- .*)/s);
  // A typed secret would take precedence over the token.
  const needsAdministrator = head.includes(' --admin-token-file ');
  // curl has the same names for the certificate flags.
  const missing = typed.filter(
    ([flag]) =>
      !head.includes(` ${flag} `) &&
      !(needsAdministrator && flag === '--secret-file') &&
      !(isCurl && /^--(admin|secret)/.test(flag)),
  );
  const before = wrapper === undefined ? [] : [shellWord(wrapper)];
  return [...before, head, ...missing.flat().map(shellWord)].join(' ') + operands;
}
