import { once } from 'node:events';
import { type AddressInfo, connect, createServer, Socket } from 'node:net';
import { afterAll, expect, it, onTestFinished } from 'vitest';
import { admit, enforceAccess, learnTrust } from '../src/admission.ts';
import { isTrustedSocket } from '../src/trust.ts';

const logged: string[] = [];
const stop = enforceAccess({
  cluster: () => ({
    namesAdministrators: false,
    requiresCertificates: false,
    logins: [],
    acls: ['zookeeper'],
  }),
  isInformed: () => true,
  ports: new Map([
    ['--listen-redis', { name: 'redis', protocol: 'redis', isNamed: true, remoteNeeds: 'a flag' }],
  ]),
  onRefusal: (text) => logged.push(text),
});
// The policy is the process's, and other test files run in this one afterwards.
afterAll(stop);

it('admits a local client at once, and finds its user only on request', async () => {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1');
  const [socket] = await once(server, 'connection');
  onTestFinished(() => {
    client.destroy();
    socket.destroy();
    server.close();
  });
  const refusals: unknown[] = [];
  admit(socket, '--listen-redis', (refusal) => refusals.push(refusal));
  expect(refusals).toEqual([undefined]);
  expect(isTrustedSocket(socket)).toBe(false);
  await learnTrust(socket);
  expect(isTrustedSocket(socket)).toBe(process.platform === 'linux');
});

it('refuses a socket that has lost its address, and logs nothing', () => {
  const refusals: unknown[] = [];
  admit(new Socket(), '--listen-redis', (refusal) => refusals.push(refusal));
  expect(refusals).toEqual([expect.stringContaining('protected mode')]);
  expect(logged).toEqual([]);
});
