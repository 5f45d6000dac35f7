import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { BackupReport } from '../../packages/admin/src/api.ts';
import { askAsAdmin } from './as-admin.ts';
import { Cluster, MAIN, type Member, type Surroundings } from './cluster.ts';
import { memberEnvironment } from './processes.ts';
import { Redis } from './redis.ts';
import { pass } from './until.ts';

/** Runs a command of this build, or of the build `main`. */
export function command(
  words: readonly string[],
  { main = MAIN, env = {} } = {},
): Promise<{ code: unknown; output: string }> {
  const options = { env: { ...memberEnvironment(), ...env, NO_COLOR: '1' } };
  return new Promise((resolve) => {
    execFile(process.execPath, [main, ...words], options, (error, out, err) =>
      resolve({ code: error?.code ?? 0, output: out + err }),
    );
  });
}

/** On a new connection: the member closes an idle one, also while this process stalls. */
export const reportOf = async ({ ports }: Member): Promise<BackupReport> =>
  (await askAsAdmin(`http://127.0.0.1:${ports.admin}/api/backup`)).json();

export async function reported(
  member: Member,
  condition: (backup: NonNullable<BackupReport['backup']>) => unknown,
  withinMs = 120_000,
): Promise<BackupReport> {
  for (const begunMs = performance.now(); ; await pass(500)) {
    const report = await reportOf(member);
    if (condition(report.backup!)) return report;
    if (performance.now() - begunMs < withinMs) continue;
    throw new Error(`${JSON.stringify(report)} after ${withinMs} ms\n${member.output}`);
  }
}

export async function redisCall(
  { ports }: Member,
  ...words: (string | number)[]
): Promise<unknown> {
  const client = await Redis.open(ports.redis);
  const reply = await client.call(...words).finally(() => client.close());
  if (reply instanceof Error) throw reply;
  return reply;
}

/** Appends to the Redis key `text`, and waits until the member calls that safe. */
export async function appendSafely(member: Member, text: string): Promise<BackupReport> {
  await redisCall(member, 'APPEND', 'text', text);
  const { revision } = (await member.status())!.self;
  return reported(
    member,
    ({ newest, unchecked }) => !unchecked && newest && newest.revision >= revision,
  );
}

/** A member starts on a directory that already knows its cluster. */
export const onDirectory = (data: string): Surroundings => ({
  dataDirectory: () => data,
  prepare: ({ args }) => void (args as string[]).splice(args.indexOf('--initial-cluster'), 2),
});

/** The key `text` in a cluster that is restored from the newest point. */
export async function restoredText(
  archive: string,
  flags: string[] = [],
  { main = MAIN, env = {} } = {},
): Promise<unknown> {
  const data = mkdtempSync(join(tmpdir(), 'lockstep-test-'));
  try {
    const words = ['snapshot', 'restore', archive, '--name', 'n1', '--data-dir', data, ...flags];
    const { code, output } = await command(words, { main, env });
    if (code !== 0) throw new Error(output);
    const cluster = await Cluster.start(1, [], { ...onDirectory(data), main });
    return await redisCall(cluster.members[0]!, 'GET', 'text').finally(() => cluster.stop());
  } finally {
    rmSync(data, { recursive: true, force: true });
  }
}
