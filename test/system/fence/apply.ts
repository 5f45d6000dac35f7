import { spawnSync } from 'node:child_process';
import { lockstep } from '../../../apps/lockstep/test/run-command.ts';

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
