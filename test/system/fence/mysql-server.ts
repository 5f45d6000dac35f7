import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir, userInfo } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Running } from '../../../packages/fencing/examples/resource.ts';
import { TOOLS } from '../../support/tools.ts';

export const MYSQL_PROGRAMS = join(TOOLS, 'mysql', 'bin');

/** MySQL itself, with the database that the example creates in MariaDB. It opens no port. */
export async function startMysql(): Promise<Running> {
  const directory = mkdtempSync(join(tmpdir(), 'fence-mysql-'));
  const [address, setup] = [join(directory, 'socket'), join(directory, 'setup.sql')];
  const { username } = userInfo();
  writeFileSync(
    setup,
    `CREATE USER IF NOT EXISTS '${username}'@localhost;
    GRANT ALL ON *.* TO '${username}'@localhost WITH GRANT OPTION;
    CREATE DATABASE shop;
    CREATE TABLE shop.stock (books INT);
    INSERT INTO shop.stock VALUES (10);\n`,
  );
  const program = join(MYSQL_PROGRAMS, 'mysqld');
  const own = ['--no-defaults', `--user=${username}`, `--datadir=${directory}/data`];
  execFileSync(program, [...own, '--initialize-insecure'], { stdio: 'pipe' });
  const local = [`--socket=${address}`, '--skip-networking', '--loose-mysqlx=OFF'];
  const server = spawn(program, [...own, ...local, `--init-file=${setup}`]);
  process.once('exit', () => server.kill('SIGKILL'));
  const stop = async (): Promise<void> => {
    server.kill('SIGKILL');
    await once(server, 'exit');
    rmSync(directory, { recursive: true });
  };
  const lines: string[] = [];
  for await (const line of createInterface(server.stderr)) {
    if (line.includes('ready for connections')) return { address, stop };
    lines.push(line);
  }
  throw new Error(`MySQL ended:\n${lines.join('\n')}`);
}
