import { once } from 'node:events';
import { createServer, type LookupFunction } from 'node:net';
import { Credentials } from '@lockstep/listener';
import { afterAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { issue, Scratch } from '../../../test/support/pki.ts';
import { freePort } from '../../../test/support/ports.ts';
import type { MeshOptions } from '../src/index.ts';
import { isUsable, lookupAs } from '../src/locations.ts';
import { startMesh } from './meshes.ts';

/** A DNS cache that never learns where members 2 and 3 are. */
const dns = { stale: '' };
const lookup: LookupFunction = (name, options, done) => {
  const ip = name === 'n1.test' ? '127.0.0.11' : dns.stale;
  if (ip === '') setImmediate(done, new Error(`ENOTFOUND ${name}`), []);
  else lookupAs(ip)(name, options, done);
};

const scratch = new Scratch();
afterAll(() => scratch.remove());
const root = await issue('root', { isCa: true });
const PATIENT = { timeout: 25_000 };
let port = 0;
beforeEach(async () => {
  port = await freePort();
  dns.stale = '';
});

async function certified(host: string): Promise<Partial<MeshOptions>> {
  const own = await issue(host, { issuer: root, hosts: [host], usages: ['server', 'client'] });
  const [certFile, keyFile] = [scratch.file(own.cert), scratch.file(own.key)];
  const trustedCaFile = scratch.file(root.pem);
  return { credentials: new Credentials({ certFile, keyFile, trustedCaFile, log() {} }) };
}

/** As behind a sidecar, the source address of its connections is not the one that it listens on. */
async function start(member: number, options: Partial<MeshOptions> = {}) {
  const lines: string[] = [];
  const log = (line: string) => void lines.push(line);
  const listen = `127.0.0.1${member}:${port}`;
  const started = await startMesh(member, { listen, lookup, log, ...options });
  started.mesh.setPeers([1, 2, 3].map((id) => ({ id, address: `n${id}.test:${port}` })));
  return { lines, ...started };
}

describe.runIf(process.platform === 'linux')('two members that moved', () => {
  it.each([
    ['no address', ''],
    ["another member's address", '127.0.0.11'],
    ['an address that never answers', '127.0.0.19'],
  ])('meet through a third while DNS returns %s', async (_, stale) => {
    const silent = createServer((socket) => socket.on('error', () => {}).resume());
    await once(silent.listen(port, '127.0.0.19'), 'listening');
    onTestFinished(() => void silent.close());
    dns.stale = stale;
    await start(1);
    const levels = { oldest: 1, newest: 7, held: 6 };
    const [two, three] = await Promise.all([start(2), start(3, { levels })]);
    await expect.poll(() => two.mesh.send(3, Buffer.from('x'), 'bulk'), PATIENT).toBe(true);
    await expect.poll(() => three.frames, PATIENT).toEqual(['2 bulk x']);
    expect(two.links.find(({ member }) => member === 3)?.heldLevel).toBe(6);
    expect(three.links.map(({ heldLevel }) => heldLevel)).not.toContain(6);

    await three.close();
    await start(3, { listen: `[::1]:${port}`, incarnation: 2 });
    await expect.poll(() => two.told, PATIENT).toContain('up 3/2');
  });

  it.each([
    ['n2.test', /with member 2 is up/],
    ['127.0.0.12', /member 2 at 127.0.0.12: Hostname\/IP does not match/],
  ])('check a certificate for %s against the host name', async (host, outcome) => {
    const addresses = () => [{ id: 2, address: `${host}:${port}` }];
    const one = await start(1, { ...(await certified('n1.test')), addresses });
    await start(2, await certified(host));
    await expect.poll(() => one.told, PATIENT).toContain('up 2/1');
    const three = await start(3, await certified('n3.test'));
    await expect.poll(() => three.lines.join('\n'), PATIENT).toMatch(outcome);
  });
});

it.each([
  ['10.0.0.2', 'n2.test:2380', true],
  ['fd00::2', 'n2.test:2380', true],
  ['10.0.0.2', 'proxy.test:12380', false],
  ['10.0.0.2', '10.0.0.9:2380', false],
  ['10.0.0.2', '[fd00::9]:2380', false],
  ['127.0.0.6', 'n2.test:2380', false],
  ['fe80::2', 'n2.test:2380', false],
  ['0.0.0.0', 'n2.test:2380', false],
])('a member on port 2380 of %s, known as %s, is tried there: %s', (ip, address, expected) => {
  const bound = { address: '::', family: 'IPv6', port: 2380 };
  expect(isUsable([2, ip, 2380], address, bound)).toBe(expected);
});
