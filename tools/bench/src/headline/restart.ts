// One server of each side holds the same keys. They restart in turns, and only one runs at a time.

import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import type { Launch, Server } from '../../../../test/support/launcher.ts';
import { etcd } from '../../../../test/support/originals.ts';
import { LOCKSTEP, ServerGroup, standaloneZooKeeper, waitForPort } from '../processes.ts';
import { PROGRAM } from './program.ts';
import type { RestartRow } from './rows.ts';
import { etcdProgram } from './sides.ts';
import type { Cost } from './table.ts';

/** Memory is read this long after the last key was served. */
const SETTLE_MS = 1000;

export interface RestartOptions {
  readonly keys: number;
  readonly restarts: number;
  readonly nodeArgs: readonly string[];
  readonly flags: readonly string[];
  /** Another build's main.js, which replaces every baseline. */
  readonly against: string | undefined;
  readonly againstFlags: readonly string[];
}

interface Side {
  readonly group: ServerGroup;
  readonly server: Server;
  readonly port: number;
}

interface Restart {
  readonly seconds: number;
  readonly residentMiB: number;
}

type Protocol = RestartRow['protocol'];

function sideOf(port: number, launch: Launch): Side {
  const group = new ServerGroup();
  return { group, server: group.add(launch), port };
}

/** `program` is main.js, after any options of Node.js. */
function lockstep(
  protocol: Protocol,
  base: number,
  program: string[],
  flags: readonly string[],
): Side {
  const offsets = { peer: 0, etcd: 1, zookeeper: 2, redis: 3, admin: 4 };
  const listeners = Object.entries(offsets).flatMap(([name, offset]) => [
    `--listen-${name}`,
    `127.0.0.1:${base + offset}`,
  ]);
  const args = [...program, 'serve', ...listeners, '--log-level', 'warn', ...flags];
  const command = [process.execPath, ...args, '--data-dir'];
  return sideOf(base + offsets[protocol], (home) => ({
    command: [...command, join(home, 'data')],
  }));
}

function baseline(protocol: Protocol, port: number): Side {
  if (protocol === 'zookeeper') return sideOf(port, standaloneZooKeeper(port));
  const [client, peer] = [`http://127.0.0.1:${port}`, `http://127.0.0.1:${port + 1}`];
  return sideOf(port, etcd({ program: etcdProgram(), client, peer, flags: ['--log-level=error'] }));
}

/** NaN on systems other than Linux. */
function residentMiB(pid: number | undefined): number {
  if (process.platform !== 'linux') return Number.NaN;
  return Number(/VmRSS:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) / 1024;
}

async function fill({ group, server, port }: Side, data: string[]): Promise<void> {
  server.start();
  await waitForPort(port);
  await promisify(execFile)(PROGRAM, ['fill', ...data, `127.0.0.1:${port}`]);
  await group.halt();
}

async function restart({ group, server, port }: Side, data: string[]): Promise<Restart> {
  const reader = spawn(PROGRAM, ['await', ...data, `127.0.0.1:${port}`], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const served = once(reader.stdout, 'data').then(() => performance.now());
  const exited = once(reader, 'close');
  const startedAtMs = performance.now();
  const { pid } = server.start();
  const [code] = await exited;
  if (code !== 0) throw new Error(`the server on port ${port} did not serve its last key`);
  const seconds = ((await served) - startedAtMs) / 1000;
  await sleep(SETTLE_MS);
  const result = { seconds, residentMiB: residentMiB(pid) };
  await group.halt();
  return result;
}

/** The row's restart time and resident memory. `bases` are the first ports of the two sides. */
export async function measureRestarts(
  { protocol, noun }: RestartRow,
  bases: readonly [number, number],
  { keys, restarts, nodeArgs, flags, against, againstFlags }: RestartOptions,
): Promise<Cost[]> {
  const ours = lockstep(protocol, bases[0], [...nodeArgs, LOCKSTEP], flags);
  const other =
    against === undefined
      ? baseline(protocol, bases[1])
      : lockstep(protocol, bases[1], [against], againstFlags);
  const data = [protocol, String(keys)];
  const pairs: (readonly [Restart, Restart])[] = [];
  try {
    // The first restart replays a log whose length depends on the batches of the fill, so it does
    // not count. Nothing is measured yet, so both sides may run at once.
    await Promise.all([ours, other].map((one) => fill(one, data).then(() => restart(one, data))));
    while (pairs.length < restarts) {
      pairs.push([await restart(ours, data), await restart(other, data)]);
    }
  } finally {
    await Promise.all([ours.group.stop(), other.group.stop()]);
  }
  const cost = (what: string, unit: Cost['unit'], figure: keyof Restart): Cost => ({
    title: `${keys.toLocaleString('en-US')} ${noun}: ${what}`,
    unit,
    pairs: pairs.map((pair) => [pair[0][figure], pair[1][figure]]),
  });
  return [cost('restart time', 's', 'seconds'), cost('resident memory', 'MiB', 'residentMiB')];
}
