// @module-tag release

// After DNS rebinding, a web page reaches a loopback port under the page's own host name.
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../support/cluster.ts';
import { temporaryDirectory } from '../support/directories.ts';
import { freePorts } from '../support/ports.ts';

const PAGE = 'rebound.test';
const TOKEN = 'sixteen-characters';
const LOCAL = ['127.0.0.1', 'localhost', 'App.localhost', '[::1]', 'host.docker.internal'];

function fileWith(content: string): string {
  const path = join(temporaryDirectory(onTestFinished, 'lockstep-hosts-'), 'file');
  writeFileSync(path, content);
  return path;
}

async function statusAt(port: number, path: string, host?: string): Promise<number> {
  const socket = connect(port, '127.0.0.1');
  await once(socket, 'connect');
  socket.write(`GET ${path} HTTP/1.0\r\n${host ? `Host: ${host}:${port}\r\n` : ''}\r\n`);
  return Number((await text(socket)).split(' ')[1]);
}

async function startMember(flags: string[], host = '127.0.0.1') {
  const [consul = 0, adminServer = 0] = await freePorts(2);
  const zooCfg = fileWith(`admin.serverAddress=${host}\nadmin.serverPort=${adminServer}\n`);
  const ports = ['--listen-consul', `${host}:${consul}`, '--zoo-cfg', zooCfg];
  const cluster = await Cluster.start(1, [...ports, ...flags]);
  onTestFinished(() => cluster.stop());
  await fetch(`http://127.0.0.1:${consul}/v1/kv/a?token=${TOKEN}`, { method: 'PUT' });
  return {
    etcd: (name?: string) => statusAt(cluster.members[0]!.ports.etcd, '/health', name),
    consul: (host?: string) => statusAt(consul, `/v1/kv/a?token=${TOKEN}`, host),
    adminServer: (host?: string, path = '/commands/dump') => statusAt(adminServer, path, host),
  };
}

it("serves Consul's keys and AdminServer's commands on loopback only under local names", async () => {
  const { consul, adminServer, etcd } = await startMember([
    '--advertise-consul',
    'Proxy.test:8500',
  ]);
  for (const host of [PAGE, `localhost.${PAGE}`, `127.0.0.1.${PAGE}`]) {
    expect([await consul(host), await adminServer(host)], host).toEqual([421, 421]);
  }
  for (const host of [...LOCAL, undefined]) {
    expect([await consul(host), await adminServer(host)], host).toEqual([200, 200]);
  }
  expect([await consul('proxy.test'), await etcd('any.test')]).toEqual([200, 200]);
  expect(await adminServer(PAGE, '/metrics')).toBe(200);
});

// The resolver reads this as 127.0.0.1, as it does the machine's own name on Debian.
it.runIf(process.platform === 'linux')('goes by where a listen name leads', async () => {
  const { consul, adminServer } = await startMember([], '0x7f000001');
  expect([await consul(PAGE), await adminServer(PAGE)]).toEqual([421, 421]);
  expect([await consul('0x7f000001'), await adminServer('0x7f000001')]).toEqual([200, 200]);
});

it.each([
  ['*', 200],
  ['proxy.test', 421],
])('--host-whitelist %s admits a proxy, and still IP addresses', async (names, forPage) => {
  for (const statusAs of Object.values(await startMember(['--host-whitelist', names]))) {
    const statuses = await Promise.all(
      ['proxy.test', '127.0.0.1', PAGE].map((one) => statusAs(one)),
    );
    expect(statuses).toEqual([200, 200, forPage]);
  }
});

it("accepts any name where Consul's port needs a token", async () => {
  const { consul } = await startMember(['--consul-token-file', fileWith(TOKEN)]);
  expect(await consul('proxy.test')).toBe(200);
});
