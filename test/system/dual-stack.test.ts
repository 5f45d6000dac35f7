// A member with wildcards or host names, in a network namespace that has only a loopback interface.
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
  ...['--user', '--map-root-user', '--net', '--mount', 'sh', '-c'],
  `PATH=$PATH:/usr/sbin:/sbin; ip link set lo up && ${script}`,
];
const canRun =
  spawnSync(
    'unshare',
    isolated(
      'grep -q lo /proc/net/if_inet6 && mount --bind /etc/hosts /etc/hosts && command -v nsenter',
    ),
  ).status === 0;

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

const both = ['127.0.0.1', '::1'];

/** Starts a member on a machine where `localhost` has both IP versions, and probes its ports. */
async function acceptedHosts(zooCfg: string, flags: readonly string[]): Promise<unknown> {
  const directory = mkdtempSync(join(tmpdir(), 'lockstep-dual-stack-'));
  const [zoo, hosts] = [join(directory, 'zoo.cfg'), join(directory, 'hosts')];
  writeFileSync(zoo, `clientPort=${PORTS.zookeeper}\nadmin.serverPort=${PORTS.jetty}\n${zooCfg}`);
  writeFileSync(hosts, both.map((host) => `${host} localhost\n`).join(''));
  const script = `mount --bind ${hosts} /etc/hosts && exec "$@"`;
  const serve = [
    ...[process.execPath, MAIN, 'serve', '--data-dir', join(directory, 'data'), '--zoo-cfg', zoo],
    ...flags,
  ];
  const member = spawnTied('unshare', [...isolated(script), 'sh', ...serve], {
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
  return JSON.parse(await text(probe.stdout!));
}

it.runIf(canRun)("the wildcards of etcd and zoo.cfg accept IPv6, and ours doesn't", async () => {
  const found = await acceptedHosts('', [
    ...['--listen-client-urls', `http://0.0.0.0:${PORTS.etcd}`],
    ...['--listen-metrics-urls', `http://0.0.0.0:${PORTS.metrics}`],
    ...['--listen-peer-urls', `http://0.0.0.0:${PORTS.peer}`],
    ...['--initial-advertise-peer-urls', `http://127.0.0.1:${PORTS.peer}`],
    ...['--listen-redis', `0.0.0.0:${PORTS.redis}`],
  ]);
  expect(found).toEqual({
    ...{ etcd: both, peer: both, metrics: both, zookeeper: both, jetty: both },
    redis: ['127.0.0.1'],
  });
});

it.runIf(canRun)(
  'localhost accepts both IP versions, also beside one of its addresses',
  async () => {
    const found = await acceptedHosts(
      'clientPortAddress=localhost\nadmin.serverAddress=localhost',
      [
        ...['--listen-client-urls', `http://localhost:${PORTS.etcd}`],
        ...[
          '--listen-metrics-urls',
          `http://localhost:${PORTS.metrics},http://127.0.0.1:${PORTS.metrics}`,
        ],
        ...['--listen-peer-urls', `http://127.0.0.2:${PORTS.peer},http://localhost:${PORTS.peer}`],
        ...['--listen-redis', `localhost:${PORTS.redis}`],
      ],
    );
    expect(found).toEqual(Object.fromEntries(Object.keys(PORTS).map((name) => [name, both])));
  },
);
