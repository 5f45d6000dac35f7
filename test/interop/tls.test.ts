// @module-tag release

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { CertificateFiles } from '../../apps/lockstep/src/commands/run/certificates.ts';
import { SocketClient } from '../../packages/adapter-zookeeper/test/socket-client.ts';
import { TestAuthority } from '../support/certificates.ts';
import { BIN, Cluster, type Member } from '../support/cluster.ts';
import { JVM_FLAGS } from '../support/java.ts';
import { freePorts } from '../support/ports.ts';
import { isLong } from '../support/rounds.ts';
import { testsWith } from '../support/tools.ts';
import { etcdctls } from './etcd-targets.ts';
import { hasKazoo, hasZooKeeper, PYTHON } from './zookeeper/real-zookeeper.ts';

const skipUnless = (present: boolean) => !present && process.env.CI === undefined;

const authority = new TestAuthority();
let cluster: Cluster;
let member: Member;
let ada: CertificateFiles;
let bob: CertificateFiles;
let redisPorts: number[];
let zookeeperPorts: number[];

beforeAll(async () => {
  const { cert, key } = await authority.issueLocal('member');
  [ada, bob] = [await authority.issue('ada'), await authority.issue('bob')];
  [redisPorts, zookeeperPorts] = [await freePorts(4), await freePorts(4)];
  // And one that joins.
  const indexOf = (name: string): number => ['n1', 'n2', 'n3', 'j1'].indexOf(name);
  const certificates = ['', 'peer-'].flatMap((side) => [
    ...[`--${side}cert-file`, cert, `--${side}key-file`, key],
    ...[`--${side}trusted-ca-file`, authority.ca],
  ]);
  cluster = await Cluster.start(3, certificates, {
    main: BIN,
    env: (name) => ({
      LOCKSTEP_LISTEN_REDIS_TLS: `127.0.0.1:${redisPorts[indexOf(name)]}`,
      LOCKSTEP_LISTEN_ZOOKEEPER_TLS: `127.0.0.1:${zookeeperPorts[indexOf(name)]}`,
    }),
  });
  member = cluster.members[0]!;
});

afterAll(async () => {
  await cluster?.stop();
  authority.remove();
});

/** What a program printed, or how it failed. */
async function run(file: string, ...args: readonly string[]): Promise<string> {
  return promisify(execFile)(file, args, { timeout: 60_000 }).then(
    ({ stdout }) => stdout.trim(),
    (error: { stdout: string; stderr: string }) => `failed: ${error.stdout}${error.stderr}`,
  );
}

const shown = ({ cert, key }: CertificateFiles): string[] => ['--cert', cert, '--key', key];

describe('members that know each other by certificates', () => {
  it.runIf(testsWith('curl'))('tell nothing to a stranger at the peer port', async () => {
    const url = `https://127.0.0.1:${member.ports.peer}/members`;
    const curl = ['-sS', '--cacert', authority.ca, url];
    expect(await run('curl', ...curl)).toContain('certificate required');
    expect(await run('curl', ...curl, ...shown(ada))).toMatch(/^failed: curl/);
    const other = await authority.issueLocal('other-member');
    expect(await run('curl', ...curl, ...shown(other))).toContain('"name":"n1"');
  });

  it('take in another that has one', async () => {
    const newcomer = await cluster.newcomer();
    const admin = ['--admin', `127.0.0.1:${member.ports.admin}`];
    const peer = ['--peer', `127.0.0.1:${newcomer.ports.peer}`];
    const told = await run(
      process.execPath,
      BIN,
      'member',
      'add',
      newcomer.name,
      ...peer,
      ...admin,
    );
    expect(told).toContain('--peer-cert-file CERT');
    newcomer.start();
    cluster.admit(newcomer);
    await cluster.allHealthy();
  });
});

describe.skipIf(skipUnless(etcdctls().length > 0)).each(etcdctls())('%s', (etcdctl) => {
  it('is served with a certificate, and refused without', async () => {
    const where = ['--endpoints', `127.0.0.1:${member.ports.etcd}`, '--cacert', authority.ca];
    expect(await run(etcdctl, ...where, ...shown(ada), 'put', 'a', 'b')).toBe('OK');
    const members = await run(etcdctl, ...where, ...shown(ada), 'member', 'list');
    expect(members).toContain(`https://127.0.0.1:${member.ports.peer}`);
    expect(members).toContain(`https://127.0.0.1:${member.ports.etcd}`);
    const refused = await run(
      etcdctl,
      ...where,
      ...['--command-timeout', '1s', '--dial-timeout', '1s'],
      'get',
      'a',
    );
    expect(refused).toMatch(/^failed/);
  });

  it.runIf(testsWith('curl'))('sees a renewed certificate without a restart', async () => {
    const { cert } = await authority.issueLocal('member');
    const url = `https://127.0.0.1:${member.ports.etcd}/health`;
    const trusting = ['--cacert', authority.ca, ...shown(ada), '-sSw', '%{certs}'];
    const served = await run('curl', ...trusting, url);
    expect(served).toContain(readFileSync(cert, 'utf8').trim());
  });
});

it.skipIf(skipUnless(hasKazoo))('kazoo: a certificate is an identity for ACLs', async () => {
  const script = `
from kazoo.client import KazooClient
from kazoo.exceptions import NoAuthError
from kazoo.security import make_acl
def client(cert, key):
    made = KazooClient('127.0.0.1:${zookeeperPorts[0]}', use_ssl=True, ca='${authority.ca}',
                       certfile=cert, keyfile=key)
    made.start()
    return made
ada = client('${ada.cert}', '${ada.key}')
bob = client('${bob.cert}', '${bob.key}')
ada.create('/private', b'1', acl=[make_acl('x509', 'CN=ada', all=True)])
print(ada.get('/private')[0].decode())
try:
    bob.get('/private')
except NoAuthError:
    print('refused')
ada.stop()
bob.stop()
`;
  expect(await run(PYTHON, '-c', script)).toBe('1\nrefused');
});

it('mntr counts TLS handshakes that are under way, and those that failed', async () => {
  // No other test speaks to the ZooKeeper adapter of this member.
  const counts = async (): Promise<string[]> => {
    const client = await SocketClient.dial(`127.0.0.1:${cluster.members[2]!.ports.zookeeper}`);
    client.socket.write('mntr');
    await client.closed;
    return client.received.toString().match(/(?<=_handshake\t)\d+/g) ?? [];
  };
  const [cert, key, ca] = [ada.cert, ada.key, authority.ca].map((file) => readFileSync(file));
  const known = connect({ host: '127.0.0.1', port: zookeeperPorts[2]!, cert, key, ca });
  known.resume().write('ruok');
  await once(known, 'close');
  const stranger = await SocketClient.dial(`127.0.0.1:${zookeeperPorts[2]}`);
  // A silent one is ended after ten seconds.
  if (isLong) await expect.poll(counts, { timeout: 60_000 }).toEqual(['1', '0']);
  stranger.socket.end('this is no TLS');
  await expect.poll(counts, { timeout: 60_000 }).toEqual(['0', '1']);
});

/** ZooKeeper's Java client speaks TLS through Netty only. */
const jars = '/usr/share/java';
const netty = hasZooKeeper['3.8']
  ? readdirSync(jars).filter((name) => /^netty-.*\.jar$/.test(name))
  : [];

it.skipIf(skipUnless(netty.length > 0))("ZooKeeper's own client is served", async () => {
  const store = join(authority.directory, 'store.pem');
  writeFileSync(store, readFileSync(ada.cert, 'utf8') + readFileSync(ada.key, 'utf8'));
  const answer = await run(
    'java',
    ...JVM_FLAGS,
    '-Dzookeeper.clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty',
    '-Dzookeeper.client.secure=true',
    `-Dzookeeper.ssl.keyStore.location=${store}`,
    `-Dzookeeper.ssl.trustStore.location=${authority.ca}`,
    ...['-cp', ['zookeeper.jar', ...netty].map((name) => join(jars, name)).join(':')],
    'org.apache.zookeeper.ZooKeeperMain',
    ...['-server', `127.0.0.1:${zookeeperPorts[0]}`, 'whoami'],
  );
  expect(answer).toContain('x509: CN=ada');
});

it('lockstep itself asks members over TLS', async () => {
  const trusting = ['--cacert', authority.ca, ...shown(ada)];
  const redis = ['--redis', `rediss://127.0.0.1:${redisPorts[1]}`];
  const held = ['lock', ...redis, 'tls', '--', 'sh', '-c', 'echo token $LOCKSTEP_TOKEN'];
  expect(await run(process.execPath, BIN, ...trusting, ...held)).toMatch(/^token \d+$/);
  expect(await run(process.execPath, BIN, ...held)).toMatch(/^failed: .*CERT/);
});

it.runIf(testsWith('redis-cli'))('redis-cli is served with a certificate only', async () => {
  const where = ['-p', String(redisPorts[0]), '--tls', '--cacert', authority.ca];
  expect(await run('redis-cli', ...where, ...shown(ada), 'SET', 'k', 'v', 'NX')).toBe('OK');
  expect(await run('redis-cli', ...where, 'GET', 'k')).toMatch(/^failed/);
  // The plain port is the same adapter.
  expect(await run('redis-cli', '-p', String(member.ports.redis), 'GET', 'k')).toBe('v');
});
