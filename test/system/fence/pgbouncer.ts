import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { freePort } from '../../support/ports.ts';
import { spawnTied } from '../../support/processes.ts';
import { TOOLS } from '../../support/tools.ts';
import { until } from '../../support/until.ts';

/** Passes one server connection from client to client, without resetting it. Returns the port. */
export async function startPgBouncer(directory: string, schema: string): Promise<number> {
  const port = await freePort();
  const file = join(directory, 'pgbouncer.ini');
  const settings = [
    '[databases]',
    `shop = host=${directory} user=postgres connect_query='SET search_path = ${schema}'`,
    '[pgbouncer]',
    ...['listen_addr = 127.0.0.1', `listen_port = ${port}`, 'unix_socket_dir ='],
    ...['auth_type = any', 'pool_mode = transaction', 'default_pool_size = 1'],
    // It refuses to run as root.
    ...(process.getuid?.() === 0 ? ['user = postgres'] : []),
  ];
  writeFileSync(file, settings.join('\n'));
  const child = spawnTied(join(TOOLS, 'pgbouncer/usr/sbin/pgbouncer'), [file]);
  const closed = once(child, 'close');
  onTestFinished(async () => {
    child.kill('SIGKILL');
    await closed;
  });
  let output = '';
  child.stderr!.on('data', (bytes: Buffer) => {
    output += bytes;
  });
  await until(
    () => output.includes('process up'),
    60_000,
    () => output,
  );
  return port;
}
