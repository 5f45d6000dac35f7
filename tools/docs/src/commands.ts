import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import type { Page } from './markdown.ts';

const MAIN = fileURLToPath(import.meta.resolve('lockstep/dist/main.js'));

/** An option in a help text, with the lines that continue it. */
const OPTION = /^ {2}-.*\n(?: {3,}\S.*\n)*/gm;
/** An option that this many commands describe in the same words is described once. */
const SHARED_MIN = 10;

interface Help {
  readonly command: string;
  readonly text: string;
}

const unwrapped = (option: string): string => option.trim().replace(/\s+/g, ' ');
const fenced = (text: string): string => `\`\`\`\n${text.trimEnd()}\n\`\`\``;

export async function commandsPage(): Promise<Page> {
  const helps = await helpOf([]);
  const keys = helps.flatMap(({ text }) => text.match(OPTION) ?? []).map(unwrapped);
  const shared = new Set(keys.filter((a) => keys.filter((b) => a === b).length >= SHARED_MIN));
  const blocks = [
    '# Commands',
    'Every command prints its section with `--help`. For `lockstep serve`, see [Flags](flags.md).',
    indexOf(helps),
    'These options mean the same in each command whose usage line names them:',
    [...shared].map((option) => option.replace(/^.*?--\S+( <.*?>)?/, '- `$&`:')).join('\n'),
    ...helps.flatMap(({ command, text }) => [`## ${command}`, fenced(withoutShared(text, shared))]),
  ];
  return { file: 'commands.md', source: 'apps/lockstep/src/cli', blocks };
}

/** Links each command, or its first subcommand. */
function indexOf(helps: readonly Help[]): string {
  const links = new Map<string, string>();
  for (const { command } of helps.slice(1)) {
    const name = command.split(' ')[1]!;
    if (!links.has(name)) links.set(name, `[${name}](#${command.replaceAll(' ', '-')})`);
  }
  return [...links.values()].sort().join(',\n');
}

/** Names the shared options in the usage line instead of describing them. */
function withoutShared(text: string, shared: ReadonlySet<string>): string {
  const names: string[] = [];
  const rest = text.replace(OPTION, (option) => {
    if (!shared.has(unwrapped(option))) return option;
    names.push(` [${/--[\w-]+/.exec(option)![0]}]`);
    return '';
  });
  const own = /^Options:\n {2}/m.test(rest) ? ' [options]' : '';
  return rest.replace(' [options]', names.join('') + own).replace(/\nOptions:\n(?! )/, '');
}

/** The help of a command, followed by that of its subcommands. */
async function helpOf(path: readonly string[]): Promise<Help[]> {
  // An empty environment keeps colours and the caller's settings out of the page.
  const args = [MAIN, ...path, '--help'];
  const { stdout } = await promisify(execFile)(process.execPath, args, { env: {} });
  const [own = '', listed = ''] = stdout.split(/\n(?:Commands|Run):\n/);
  const names = [...listed.matchAll(/^ {2}([a-z][\w-]*)/gm)].map((match) => match[1]!);
  const documented = names.filter((name) => name !== 'help' && name !== 'serve');
  const below = await Promise.all(documented.map((name) => helpOf([...path, name])));
  // `init` has subcommands, but also takes arguments of its own.
  if (path.length > 0 && below.length > 0 && !/^Usage: .*</.test(own)) return below.flat();
  const text = own.replace(/^ {2}-h, --help .*\n/m, '');
  return [{ command: ['lockstep', ...path].join(' '), text }, ...below.flat()];
}
