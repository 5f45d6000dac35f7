import { writeFileSync } from 'node:fs';
import { type Cipher, decryptWith, encryptTo, newKeyPair } from '@lockstep/backup';
import { isPipe } from '@lockstep/listener';
import { LockstepError, printable } from '@lockstep/model';
import { syncName } from '@lockstep/storage';
import { printJson, shellWord } from '../../client/output.ts';
import { unwatched } from '../../client/stall-limit.ts';
import { parseList } from '../../settings/option-value.ts';
import { expandHome, readTextFile } from '../../settings/text-file.ts';

/** `lockstep backup keygen`. The file is the same as that of `age-keygen`. */
export async function writeKeyFile(path: string, json: boolean): Promise<void> {
  const { secretKey, publicKey } = await newKeyPair();
  try {
    const text = `# public key: ${publicKey}\n${secretKey}\n`;
    writeFileSync(path, text, { mode: 0o600, flag: 'wx', flush: true });
    syncName(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
    throw new Error(`${path} exists, and backups may need its key; name another file`);
  }
  if (json) return printJson({ file: path, publicKey });
  const lines = [
    `Wrote the secret key to ${path}. Keep it away from the members, and keep a copy:`,
    `no backup can be restored without --decrypt-with ${shellWord(path)}.`,
    `Public key: ${publicKey}`,
  ];
  console.log(lines.map(printable).join('\n'));
}

export async function readKeyFile(path: string | undefined): Promise<Cipher | undefined> {
  if (path === undefined) return undefined;
  if (/AGE-SECRET-KEY-/i.test(path)) {
    const why = 'pass the name of the file that holds the key';
    throw new LockstepError('INVALID_OPTION', '--decrypt-with', 'AGE-SECRET-KEY-…', why);
  }
  const read = (): string => readTextFile('--decrypt-with', path);
  // The program behind a pipe may ask for a passphrase.
  const text = isPipe(expandHome(path)) ? await unwatched(Promise.resolve().then(read)) : read();
  return decryptWith(text).catch(({ message }: Error) => {
    throw new LockstepError('INVALID_OPTION', '--decrypt-with', `'${path}'`, message);
  });
}

export const readPublicKeys = (lists: readonly string[]): Promise<Cipher> =>
  encryptTo(lists.flatMap((list) => parseList(list))).catch(({ message }: Error) => {
    throw new LockstepError('INVALID_OPTION', '--encrypt-to', 'key', message);
  });

const PLAIN_NAMED = 10;

/** The warning, if any, about files that `--decrypt-with` was not needed for. */
export function plainWarnings(names: readonly string[]): string[] {
  if (names.length === 0) return [];
  const more = names.length - PLAIN_NAMED;
  const rest = more > 0 ? ` and ${more} more (--json names all)` : '';
  return [
    `--decrypt-with was given, but ${names.slice(0, PLAIN_NAMED).join(', ')}${rest} ` +
      `${names.length === 1 ? 'is' : 'are'} not encrypted. If the backup was made with a key, ` +
      'someone has replaced it: do not use this state',
  ];
}
