import { execFileSync, spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import type { TestContext } from 'vitest';
import { lockstep } from '../../../apps/lockstep/test/run-command.ts';
import { previousBuild, RELEASES } from '../../support/previous-build.ts';

export const TOKEN_MAX = Number.MAX_SAFE_INTEGER;

/** What `lockstep fence sql WORDS…` prints. */
export const fenceSql = async (...words: string[]): Promise<string> =>
  (await lockstep('fence', 'sql', ...words)).out;

/** Pipes SQL into a database's own client. Throws what that printed if it fails. */
export function pipeTo(
  command: readonly string[],
  input: string,
  env: NodeJS.ProcessEnv = {},
): void {
  const options = { input, encoding: 'utf8', env: { ...process.env, ...env } } as const;
  const { status, stderr, error } = spawnSync(command[0]!, command.slice(1), options);
  if (status !== 0) throw error ?? new Error(stderr);
}

export const psql = (host: string, database: string): string[] => [
  ...['psql', '-X', '-v', 'ON_ERROR_STOP=1'],
  ...['-h', host, '-p', '5432', '-U', 'postgres', database],
];

/** What 0.4.0 prints, the first release with this command. */
export function firstFenceSql(context: TestContext, ...words: string[]): string {
  const build = previousBuild(RELEASES.find(({ version }) => version === '0.4.0'));
  if (build.main === undefined) return context.skip('0.4.0 cannot be built here');
  return execFileSync(process.execPath, [build.main, 'fence', 'sql', ...words]).toString();
}

/** The guide's code block that has this text. */
export function guideBlock(text: string): string {
  const guide = readFileSync(new URL('../../../docs/guides/fencing.md', import.meta.url), 'utf8');
  const block = guide.split(/^```.*\n/m).find((part, at) => at % 2 === 1 && part.includes(text));
  if (block === undefined) throw new Error(`the guide has no block with '${text}'`);
  return block;
}
