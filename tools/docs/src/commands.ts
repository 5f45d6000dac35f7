import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import type { Page } from './markdown.ts';

const MAIN = fileURLToPath(import.meta.resolve('lockstep/dist/main.js'));

export async function commandsPage(): Promise<Page> {
  const intro = 'The output of `--help`. For `lockstep serve`, see [Flags](flags.md).';
  const blocks = ['# Commands', intro, ...(await helpOf([]))];
  return { file: 'commands.md', source: 'apps/lockstep/src/cli', blocks };
}

/** The help of a command, followed by that of its subcommands. */
async function helpOf(path: readonly string[]): Promise<string[]> {
  // An empty environment keeps colours and the caller's settings out of the page.
  const args = [MAIN, ...path, '--help'];
  const { stdout } = await promisify(execFile)(process.execPath, args, { env: {} });
  const listed = stdout.split(/\n(?:Commands|Run):\n/)[1] ?? '';
  const names = [...listed.matchAll(/^ {2}([a-z][\w-]*)/gm)].map((match) => match[1]!);
  const documented = names.filter((name) => name !== 'help' && name !== 'serve');
  const below = await Promise.all(documented.map((name) => helpOf([...path, name])));
  if (path.length > 0 && below.length > 0) return below.flat();
  const heading = ['## lockstep', ...path].join(' ');
  return [heading, `\`\`\`\n${stdout.trimEnd()}\n\`\`\``, ...below.flat()];
}
