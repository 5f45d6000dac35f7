// db-scheduler's runs a second, on one PostgreSQL that syncs its commits.
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { startPostgresql } from '../../../../packages/fencing/examples/postgresql.ts';

const PORT = 24_990;
const run = promisify(execFile);

export async function dbSchedulerRate(
  jobs: number,
  warmUp: number,
  seconds: number,
): Promise<number> {
  const server = await startPostgresql(['fsync=on', 'listen_addresses=127.0.0.1', `port=${PORT}`]);
  if (server === undefined) throw new Error('PostgreSQL is not installed');
  try {
    const here = (file: string): string => join(import.meta.dirname, file);
    const jars = join(server.address, 'jars');
    const copy = ['dependency:copy-dependencies', `-DoutputDirectory=${jars}`];
    await run('mvn', ['-q', '-B', '-f', here('pom.xml'), ...copy]);
    const words = [PORT, jobs, warmUp, seconds].map(String);
    return Number((await run('java', ['-cp', `${jars}/*`, here('Runs.java'), ...words])).stdout);
  } finally {
    await server.stop();
  }
}
