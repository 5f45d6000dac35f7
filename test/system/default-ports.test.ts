// @module-tag release

// Members with etcd's flags, in a network namespace that has only a loopback interface.
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { MAIN } from '../support/cluster.ts';
import { temporaryDirectory } from '../support/directories.ts';
import { memberEnvironment, spawnTied } from '../support/processes.ts';
import { until } from '../support/until.ts';

const isolated = (script: string): string[] => [
  ...['--user', '--map-root-user', '--net', 'sh', '-c'],
  `PATH=$PATH:/usr/sbin:/sbin; ip link set lo up && ${script}`,
];
const canRun = spawnSync('unshare', isolated('command -v nsenter')).status === 0;

const urlAt = (port: number): string => `http://127.0.0.1:${port}`;

function launch(program: string, words: readonly string[], variables = {}) {
  const child = spawnTied(program, words, { env: { ...memberEnvironment(), ...variables } });
  const closed = once(child, 'close');
  let output = '';
  for (const stream of [child.stdout!, child.stderr!]) {
    stream.on('data', (chunk: Buffer) => {
      output += chunk;
    });
  }
  async function stop(): Promise<void> {
    child.kill('SIGKILL');
    await closed;
  }
  /** Waits for a line that has the text. */
  async function line(text: string): Promise<string> {
    await until(
      () => output.includes(text) || child.exitCode !== null,
      120_000,
      () => output,
    );
    expect(output).toContain(text);
    return output.split('\n').find((one) => one.includes(text))!;
  }
  onTestFinished(stop);
  return { child, stop, line };
}

async function openMachine() {
  const directory = temporaryDirectory(onTestFinished, 'lockstep-default-ports-');
  const keeper = launch('unshare', isolated('echo isolated && exec sleep 900'));
  await keeper.line('isolated');
  const inside = ['--target', `${keeper.child.pid}`, '--user', '--net', '--preserve-credentials'];
  const node = (words: readonly string[], variables = {}) =>
    launch('nsenter', [...inside, process.execPath, ...words], variables);
  function serve(name: string, port: number, flags: readonly string[] = [], variables = {}) {
    const own = ['--name', name, '--data-dir', join(directory, name)];
    const urls = ['--listen-client-urls', urlAt(port), '--listen-peer-urls', urlAt(port + 1)];
    return node([MAIN, 'serve', ...own, ...urls, ...flags], variables);
  }
  return { directory, node, serve };
}

it.runIf(canRun)(
  'a cluster takes no default port that another one had before a reboot',
  async () => {
    const { serve } = await openMachine();
    const main = serve('main', 2379);
    expect(await main.line(' is ready')).toMatch(/:2181.*:6379.*:7070/);
    const events = serve('events', 2479);
    await events.line(' is ready');
    for (const member of [main, events]) await member.stop();
    expect(await serve('events', 2479).line(' is ready')).not.toMatch(/:2181|:6379|:7070/);
  },
);

/** Takes Redis's port at SIGUSR2, as soon as it is free. */
const REDIS = `
  const server = require('node:net').createServer().on('listening', () => console.log('listening'));
  const listen = () => server.listen(6379, '127.0.0.1');
  server.on('error', listen);
  process.on('SIGUSR2', listen);
  setInterval(() => {}, 1000);
  console.log('waiting');`;

it.runIf(canRun)(
  'a member that waits for its peers is not ready, and yields to Redis',
  async () => {
    const { directory, node, serve } = await openMachine();
    const notified = join(directory, 'notified');
    const script = '#!/bin/sh\n: >"$NOTIFY_SOCKET"\n';
    writeFileSync(join(directory, 'systemd-notify'), script, { mode: 0o755 });
    const unit = { NOTIFY_SOCKET: notified, PATH: `${directory}:${process.env.PATH}` };
    const flags = ['--initial-cluster', `a=${urlAt(2380)},b=${urlAt(2480)}`];
    const redis = node(['-e', REDIS]);
    await redis.line('waiting');

    const member = serve('a', 2379, [...flags, '--election-timeout', '2000'], unit);
    await member.line('a started');
    // The member's wait does not go on while it is paused.
    member.child.kill('SIGSTOP');
    redis.child.kill('SIGUSR2');
    await redis.line('listening');
    member.child.kill('SIGCONT');
    await member.line('The redis port is not opened');
    await member.line('a is not ready');
    expect(existsSync(notified)).toBe(false);

    serve('b', 2479, flags);
    expect(await member.line(' is ready')).not.toContain(':6379');
    await member.line('Sent READY=1');
  },
);

it.runIf(canRun)('`lock` takes one hold, whichever of the two ports is open', async () => {
  const { directory, node } = await openMachine();
  const held = async (): Promise<string[]> => {
    const { locks } = JSON.parse(await node([MAIN, 'locks', '--json', 'job']).line('}'));
    return locks.map(({ door }: { door: string }) => door).sort();
  };
  for (const [flags, variables] of [
    [[], {}],
    [['--listen-redis', 'none'], { LOCKSTEP_ENDPOINTS: '127.0.0.1:2379' }],
    [['--listen-etcd', 'none'], {}],
  ] as const) {
    const member = node([MAIN, 'serve', '--data-dir', join(directory, 'data'), ...flags]);
    await member.line(' is ready');
    const holder = node([MAIN, 'lock', 'job'], variables);
    await holder.line('holding');
    expect(await held()).toEqual(['redis']);
    holder.child.kill('SIGINT');
    await once(holder.child, 'exit');
    await member.stop();
  }
});
