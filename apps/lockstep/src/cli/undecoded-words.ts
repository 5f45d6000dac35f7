// Node.js replaces the bytes of an argument that are not UTF-8, and cannot pass them on. So `put`
// would store another value, and `lock -- rm FILE` would name another file.
import { isUtf8 } from 'node:buffer';
import { readFileSync } from 'node:fs';
import { LockstepError } from '@lockstep/model';
import type { Command } from 'commander';
import { isUndecoded } from '../settings/text-file.ts';

/** The arguments after `lockstep`, as the caller wrote them. Only Linux shows them. */
function givenWords(): Buffer[] {
  try {
    const words = readFileSync('/proc/self/cmdline', 'latin1').split('\0').slice(0, -1);
    return words.slice(2 - process.argv.length).map((word) => Buffer.from(word, 'latin1'));
  } catch {
    return [];
  }
}

export function refuseUndecodedWords(commands: readonly Command[]): void {
  if (!process.argv.slice(2).some(isUndecoded)) return;
  const place = givenWords().findIndex((word) => !isUtf8(word)) + 1;
  if (place === 0) return;
  // A group's hook would run before `withNames`, which has better advice for a name.
  for (const command of commands.filter((one) => one.commands.length === 0)) {
    command.hook('preAction', () => {
      // The word may be a secret.
      const why = 'it is not UTF-8. Convert it, or pass it in a file or a script';
      throw new LockstepError('INVALID_OPTION', command.name(), `argument ${place}`, why);
    });
  }
}
