import { Socket } from 'node:net';
import { afterAll, expect, it } from 'vitest';
import { admit, enforceAccess, reviewAccess } from '../src/enforcement.ts';

const logged: string[] = [];
const logins: string[] = [];
const stop = enforceAccess({
  cluster: () => ({ namesAdministrators: false, requiresCertificates: false, logins, acls: [] }),
  isInformed: () => true,
  ports: new Map([
    ['--listen-redis', { name: 'redis', protocol: 'redis', isNamed: true, remoteNeeds: 'a flag' }],
    ['--listen-etcd', { name: 'etcd', protocol: 'etcd', isNamed: false }],
    ['--listen-consul', { name: 'consul', protocol: 'consul', isNamed: true }],
  ]),
  onRefusal: (text) => logged.push(text),
});
// The policy is the process's, and other test files run in this one afterwards.
afterAll(stop);

it('refuses a socket that has lost its address, and logs nothing', () => {
  expect(admit(new Socket(), '--listen-redis')).toContain('protected mode');
  expect(logged).toEqual([]);
});

it('closes the clients of a default port after a login, and lets other work run meanwhile', async () => {
  const crowd = Array.from({ length: 1000 }, () => new Socket());
  const named = new Socket();
  for (const socket of crowd) expect(admit(socket, '--listen-etcd')).toBeUndefined();
  admit(named, '--listen-consul');
  const stillOpen = (): number => crowd.filter(({ destroyed }) => !destroyed).length;
  logins.push('zookeeper');
  const reviewed = reviewAccess();
  expect(stillOpen()).toBeGreaterThan(900);
  await reviewed;
  expect([stillOpen(), named.destroyed]).toEqual([0, false]);
});
