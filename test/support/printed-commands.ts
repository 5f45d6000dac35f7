// Finds the commands in the product's messages, in its source.
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));

export const filesOf = (...patterns: string[]) =>
  execFileSync('git', ['ls-files', ...patterns], { cwd: ROOT, encoding: 'utf8' })
    .trim()
    .split('\n')
    .map((path) => ({ path, text: readFileSync(`${ROOT}/${path}`, 'utf8') }));

/** Each command with the text after it, up to where a quotation, a clause or a line ends. */
export function commandsIn(text: string, pattern: RegExp): string[][] {
  return [...text.matchAll(pattern)].map(([, line]) =>
    line
      .replace(/"[^"]*"| '[^ ']+'| \.(?= |$)/g, (all) => (all[0] === ' ' ? ' TEXT' : 'TEXT'))
      .split(/[`'"|;&>#)]|[,.:] |[,.:]$|\\n/)[0]
      .replace(/\[options\]|…|\\+/g, '')
      .trim()
      .split(/\s+/),
  );
}

/** Source without comments, with continued strings joined, and VALUE for what is inserted. */
export const stringsOf = (source: string): string =>
  source
    .replace(/^\s*(\/\/|\/?\*).*$/gm, '')
    .replace(/['`] \+\n\s*['`]| \\\\['`],\n\s*['`]/g, (all) => (all.includes('+') ? '' : ' '))
    .replace(/\$\{suggested\(/g, '')
    .replace(/\$\{(?:[^{}]|\{[^{}]*\})*\}|\{\}/g, 'VALUE');

export const PROGRAMS =
  'lockstep|etcdctl|etcdutl|redis-cli|zkCli\\.sh|consul(?= kv| lock)|curl|openssl|chown|chmod|systemctl|journalctl';

/** Help pages, a script's own text, and the first bytes of files. */
const NO_MESSAGES = /\/src\/cli\/|client-folder\.ts|backup-file\.ts|format\/summary\.ts/;

/** Messages in SQL cannot put a command in backticks. */
const PROSE = /(?<=^lockstep fence .*) (first|with each).*|\.$/;

/** Each command that a message can print, with one file that has it. */
export function printedForms(): Map<string, string> {
  const pattern = new RegExp(`(?<![\\w/@.-])(?=((?:${PROGRAMS}) [a-z-].*))`, 'g');
  const forms = filesOf('apps/lockstep/src/*.ts', 'packages/*/src/*.ts')
    .filter(({ path }) => !NO_MESSAGES.test(path))
    .flatMap(({ path, text }) =>
      commandsIn(stringsOf(text), pattern).map(
        (words) => [words.join(' ').replace(PROSE, ''), path] as const,
      ),
    );
  return new Map(forms);
}

/** Whether a command line begins as the form does. A word in capitals stands for any value. */
export function hasForm(line: string, form: string): boolean {
  const words = form
    .split(' ')
    .map((word) => (/[A-Z]{2}/.test(word) ? '\\S+' : word.replace(/\W/g, '\\$&')));
  return new RegExp(`(^| )${words.join(' ')}( |$)`).test(line);
}
