// The operator's side of a move from Redis: the command, and what it prints.
import { execFile } from 'node:child_process';
import { onTestFinished } from 'vitest';
import { MAIN, type Member } from '../../support/cluster.ts';
import { Redis } from '../../support/redis.ts';
import { until } from '../../support/until.ts';
import { type OldOptions, OldRedis } from './old-server.ts';

export interface Ended {
  readonly code: number;
  readonly stdout: string;
  /** Both streams. */
  readonly text: string;
}

export function lockstepAt({ ports }: Member, ...words: string[]): Promise<Ended> {
  const own = { NO_COLOR: '1', REDISCLI_AUTH: '', LOCKSTEP_ADMIN: `127.0.0.1:${ports.admin}` };
  const options = { env: { ...process.env, ...own }, timeout: 200_000 };
  return new Promise((resolve) => {
    execFile(process.execPath, [MAIN, ...words], options, (error, stdout, stderr) =>
      resolve({ code: error ? Number(error.code ?? -1) : 0, stdout, text: stderr + stdout }),
    );
  });
}

export async function connectTo({ ports }: Member): Promise<Redis> {
  const client = await Redis.open(ports.redis);
  onTestFinished(() => client.close());
  return client;
}

export async function startOld({ lines = [], ...options }: OldOptions = {}): Promise<OldRedis> {
  const old = await OldRedis.start({ ...options, lines: ['repl-diskless-sync-delay 0', ...lines] });
  onTestFinished(() => old.close());
  return old;
}

export async function startReplica(master: OldRedis, ...lines: string[]): Promise<OldRedis> {
  const replica = await startOld({ lines: [`replicaof 127.0.0.1 ${master.port}`, ...lines] });
  await until(async () => /link_status:up/.test(String(await replica.call('INFO'))), 120_000);
  return replica;
}

/** Starts to forward. When the test ends, the cluster is empty and no longer forwards. */
export async function forwardTo(member: Member, address: string, fields: object = {}) {
  const post = (action: string): Promise<Response> =>
    fetch(`http://127.0.0.1:${member.ports.admin}/api/redis/forwarding`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ action, address, force: true, ...fields }),
    });
  const started = await post('forward');
  if (!started.ok) throw new Error(await started.text());
  onTestFinished(async () => {
    await post('stop');
    const client = await Redis.open(member.ports.redis);
    await client.call('FLUSHALL');
    await client.call('CONFIG', 'SET', 'notify-keyspace-events', '');
    client.close();
  });
  const move = (...flags: string[]) => lockstepAt(member, 'import', 'redis', address, ...flags);
  return {
    move,
    cutOver: (...flags: string[]) => move('--cut-over', '--timeout', '60s', ...flags),
  };
}
