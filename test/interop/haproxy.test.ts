// @module-tag release

// A real HAProxy with the configuration of docs/operations/load-balancer.md.
import type { ChildProcess } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, expect, it } from 'vitest';
import { Cluster } from '../support/cluster.ts';
import { closedAddress, freePort } from '../support/ports.ts';
import { spawnTied } from '../support/processes.ts';
import { TOOLS, which } from '../support/tools.ts';

const HAPROXY = which('haproxy') ?? join(TOOLS, 'haproxy/usr/sbin/haproxy');
const PAGE = new URL('../../docs/operations/load-balancer.md', import.meta.url);
const PATIENCE = { timeout: 120_000, interval: 100 };

const tcpCheck = (send: string, reply: string): string[] => [
  'option tcp-check',
  `tcp-check send "${send}\\r\\n"`,
  `tcp-check expect string ${reply}`,
];

/** The checks that the page describes in words, and other common ones. */
const OTHER_CHECKS: Record<string, readonly [port: string, lines: string[]]> = {
  admin: ['admin', ['option httpchk OPTIONS /readyz']],
  'admin-health': ['admin', ['option httpchk /health']],
  metrics: ['metrics', ['option httpchk OPTIONS /readyz']],
  'etcd-health': ['etcd', ['option httpchk /health']],
  'redis-role': ['redis', tcpCheck('info replication', 'role:master')],
  cluster: ['redis-cluster', tcpCheck('CLUSTER INFO', 'cluster_state:ok')],
  sentinel: ['redis-sentinel', tcpCheck('SENTINEL CKQUORUM mymaster', '+OK')],
};
const MORE_PORTS = ['consul', 'metrics', 'redis-cluster', 'redis-sentinel'];

let cluster: Cluster | undefined;
let haproxy: ChildProcess | undefined;

afterAll(async () => {
  haproxy?.kill('SIGKILL');
  await cluster?.stop();
});

/** Sends a request, and reads until the other side closes. */
function ask(to: { port: number; host: string } | { path: string }, request: string) {
  const socket = connect(to);
  socket.write(request);
  return text(socket).catch(String);
}

const isInstalled = existsSync(HAPROXY) || process.env.CI !== undefined;

it.runIf(isInstalled)('HAProxy uses each port only while its member has a quorum', async () => {
  const more: Record<string, Record<string, number>> = { n1: {}, n2: {} };
  for (const ports of Object.values(more)) {
    for (const name of MORE_PORTS) ports[name] = await freePort();
  }
  cluster = await Cluster.start(2, [], {
    prepare({ name, args }) {
      for (const [port, number] of Object.entries(more[name]!)) {
        (args as string[]).push(`--listen-${port}=127.0.0.1:${number}`);
      }
    },
  });
  const [n1, n2] = cluster.members;
  const ports: Record<string, number> = { ...n1!.ports, ...more.n1 };

  // The page's n1 is our n1. Its other servers are down, so that every request goes to n1.
  const down = await closedAddress();
  const fronts: Record<string, number> = {};
  const [defaults, ...listens] = /```haproxy\n(.*?)```/s
    .exec(readFileSync(PAGE, 'utf8'))![1]!
    .split(/^(?=listen )/m);
  const socket = { path: join(cluster.directory, 'stats') };
  const sections = [`global\n nbthread 1\n maxconn 100\n stats socket ${socket.path}`, defaults];
  // One result decides, which saves time.
  sections.push(' default-server fall 1 rise 1');
  for (const section of listens) {
    const name = section.split(/\s/)[1]!;
    fronts[name] = await freePort();
    sections.push(
      section
        .replace(/bind :\d+/, `bind 127.0.0.1:${fronts[name]}`)
        .replace(/10\.0\.0\.1:\d+/, `127.0.0.1:${ports[name]}`)
        .replace(/10\.0\.0\.\d:\d+/g, down),
    );
  }
  for (const [name, [port, lines]] of Object.entries(OTHER_CHECKS)) {
    sections.push([`backend ${name}`, ...lines, `server n1 127.0.0.1:${ports[port]}`].join('\n '));
  }
  const file = join(cluster.directory, 'haproxy.cfg');
  writeFileSync(file, `${sections.join('\n')}\n`);
  haproxy = spawnTied(HAPROXY, ['-db', '-f', file]);
  let output = '';
  for (const stream of [haproxy.stdout!, haproxy.stderr!]) {
    stream.on('data', (chunk: Buffer) => {
      output += chunk;
    });
  }

  /** A server begins as UP, so the result of its last check matters too. */
  const states = async (): Promise<Record<string, string> | string> => {
    if (haproxy!.exitCode !== null) return output;
    const [head = [], ...rows] = (await ask(socket, 'show stat\n'))
      .split('\n')
      .map((line) => line.split(','));
    const [status, check] = [head.indexOf('status'), head.indexOf('check_status')];
    return Object.fromEntries(
      rows
        .filter((row) => row[1] === 'n1')
        .map((row) => [row[0], `${row[status]} ${row[check]!.replace('* ', '')}`]),
    );
  };
  const all = (state: RegExp) =>
    Object.fromEntries(
      Object.keys({ ...fronts, ...OTHER_CHECKS }).map((name) => [
        name,
        expect.stringMatching(state),
      ]),
    );
  const through = (name: string, request: string) => () =>
    ask({ host: '127.0.0.1', port: fronts[name]! }, request);

  await expect.poll(states, PATIENCE).toEqual(all(/^UP L7OK/));
  const get = (path: string): string => `GET ${path} HTTP/1.0\r\n\r\n`;
  await expect.poll(through('etcd', get('/version')), PATIENCE).toContain('etcdserver');
  await expect.poll(through('zookeeper', 'srvr'), PATIENCE).toContain('Mode: ');
  await expect.poll(through('redis', 'SET k v\r\nQUIT\r\n'), PATIENCE).toBe('+OK\r\n+OK\r\n');
  await expect.poll(through('consul', get('/v1/kv/absent')), PATIENCE).toMatch(/^HTTP\S+ 404/);

  await n2!.stop();
  await expect.poll(states, PATIENCE).toEqual(all(/^DOWN L7/));
});
