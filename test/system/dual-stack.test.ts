// A member with wildcard addresses, in a network namespace that has only a loopback interface.
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, it, onTestFinished } from 'vitest';
import { MAIN } from '../support/cluster.ts';
import { memberEnvironment, spawnTied } from '../support/processes.ts';
import { until } from '../support/until.ts';

const isolated = (script: string): string[] => [
  ...['--user', '--map-root-user', '--net', 'sh', '-c'],
  `PATH=$PATH:/usr/sbin:/sbin; ip link set lo up && ${script}`,
];
const canRun =
  spawnSync('unshare', isolated('grep -q lo /proc/net/if_inet6 && command -v nsenter')).status ===
  0;

const PORTS = { etcd: 2379, peer: 2380, metrics: 2381, zookeeper: 2181, jetty: 8080, redis: 6379 };

/** Prints the hosts at which each port accepts a connection. */
const PROBE = `
  const accepts = (port, host) => new Promise((resolve) => {
    const socket = require('node:net').connect(port, host, () => resolve(socket.destroy() && host));
    socket.on('error', () => resolve([]));
  });
  (async () => {
    const found = {};
    for (const [name, port] of Object.entries(${JSON.stringify(PORTS)})) {
      found[name] = [await accepts(port, '127.0.0.1'), await accepts(port, '::1')].flat();
    }
    console.log(JSON.stringify(found));
  })();`;

it.runIf(canRun)("the wildcards of etcd and zoo.cfg accept IPv6, and ours doesn't", async () => {
  const directory = mkdtempSync(join(tmpdir(), 'lockstep-dual-stack-'));
  const zoo = join(directory, 'zoo.cfg');
  writeFileSync(zoo, `clientPort=${PORTS.zookeeper}\nadmin.serverPort=${PORTS.jetty}\n`);
  const serve = [
    ...[process.execPath, MAIN, 'serve', '--data-dir', join(directory, 'data'), '--zoo-cfg', zoo],
    ...['--listen-client-urls', `http://0.0.0.0:${PORTS.etcd}`],
    ...['--listen-metrics-urls', `http://0.0.0.0:${PORTS.metrics}`],
    ...['--listen-peer-urls', `http://0.0.0.0:${PORTS.peer}`],
    ...['--initial-advertise-peer-urls', `http://127.0.0.1:${PORTS.peer}`],
    ...['--listen-redis', `0.0.0.0:${PORTS.redis}`],
  ];
  const member = spawnTied('unshare', [...isolated('exec "$@"'), 'sh', ...serve], {
    env: memberEnvironment(),
  });
  const closed = new Promise((resolve) => member.once('close', resolve));
  onTestFinished(async () => {
    member.kill('SIGKILL');
    await closed;
    rmSync(directory, { recursive: true });
  });
  let output = '';
  for (const stream of [member.stdout!, member.stderr!]) {
    stream.on('data', (chunk: Buffer) => {
      output += chunk;
    });
  }
  await until(
    () => output.includes(' is ready: '),
    120_000,
    () => output,
  );

  const inside = ['--target', String(member.pid), '--user', '--net', '--preserve-credentials'];
  const probe = spawnTied('nsenter', [...inside, process.execPath, '-e', PROBE]);
  const both = ['127.0.0.1', '::1'];
  expect(JSON.parse(await text(probe.stdout!))).toEqual({
    ...{ etcd: both, peer: both, metrics: both, zookeeper: both, jetty: both },
    redis: ['127.0.0.1'],
  });
});
