// Unchanged lock libraries log in as a tenant, after `auth enable`.
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { type EtcdServerHandle, startEtcdServer } from '@lockstep/adapter-etcd';
import { Credentials } from '@lockstep/listener';
import { FEATURE_LEVEL } from '@lockstep/state-machine';
import { addTenant, setAuth } from '@lockstep/tenants/testing';
import { Etcd3 } from 'etcd3';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { countingRandom, EtcdFixture } from '../../../packages/adapter-etcd/test/etcd-fixture.ts';
import { TestAuthority } from '../../support/certificates.ts';
import { JVM_FLAGS } from '../../support/java.ts';
import { isLong } from '../../support/rounds.ts';
import { TOOLS } from '../../support/tools.ts';
import { ETCDCTL, ETCDCTL_NEWEST } from '../etcd-targets.ts';

const authority = new TestAuthority();
let server: EtcdFixture;
let secure: EtcdServerHandle;
let endpoint: string;
let secret: string;

beforeAll(async () => {
  server = await EtcdFixture.open({ featureLevel: FEATURE_LEVEL });
  endpoint = `127.0.0.1:${server.handle.port}`;
  // The Python libraries put their locks below /locks/.
  const prefixes = [{ space: 'etcd', prefix: '/locks/pay/', isReadOnly: false }];
  ({ secret } = await addTenant(server.replica, 'pay', { prefixes }));
  await setAuth(server.replica, true);
  const { cert: certFile, key: keyFile } = await authority.issueLocal('member');
  const credentials = new Credentials({ certFile, keyFile, log: () => undefined });
  const { replica, clock } = server;
  const ports = { clock, random: countingRandom(), scheduler: { post: setImmediate } };
  secure = await new Promise((resolve, reject) =>
    startEtcdServer({ replica, ports, credentials, address: '127.0.0.1:0' }, (error, handle) =>
      error ? reject(error) : resolve(handle!),
    ),
  );
});
afterAll(async () => {
  await new Promise<void>((done) => secure.close(done));
  await server.close();
  authority.remove();
});

const run = promisify(execFile);
const python = (name: string): string => join(TOOLS, name, 'bin', 'python');
const JETCD = fileURLToPath(new URL('./clients/JetcdTenant.java', import.meta.url));

/** Python's gRPC sends a token only over TLS. */
const PYTHON_ETCD3 = `
import sys, etcd3
port, ca = sys.argv[4:]
client = etcd3.client('127.0.0.1', int(port), ca_cert=ca, user='pay', password=sys.argv[2])
lock = client.lock(sys.argv[3], ttl=600)
assert lock.acquire(timeout=None) and lock.refresh() and lock.release()`;

/** It has no login of its own. */
const ETCD3GW = `
import sys, etcd3gw
host, port = sys.argv[1].split(':')
client = etcd3gw.client(host, int(port), api_path='/v3/')
client.session.headers['Authorization'] = sys.argv[2]
lock = client.lock(sys.argv[3], ttl=600)
assert lock.acquire() and lock.refresh() and lock.release()`;

const etcdctl =
  (file = '') =>
  (name: string) =>
    run(file, ['--endpoints', endpoint, '--user', `pay:${secret}`, 'lock', name, 'true']);
const script = (file: string, text: string) => (name: string) =>
  run(file, ['-c', text, endpoint, secret, name, `${secure.port}`, authority.ca]);

async function npmEtcd3(name: string): Promise<void> {
  const client = new Etcd3({ hosts: endpoint, auth: { username: 'pay', password: secret } });
  try {
    await client
      .lock(name)
      .ttl(600)
      .do(() => undefined);
    const campaign = client.namespace(`${name}/`).election('vote', 600).campaign('me');
    await campaign.wait();
    await campaign.resign();
  } finally {
    client.close();
  }
}

const jetcd = (name: string) =>
  run('java', [...JVM_FLAGS, '-cp', join(TOOLS, 'jetcd', '*'), JETCD, endpoint, secret, name]);

type Row = [
  library: string,
  installed: string | undefined,
  lock: (name: string) => Promise<unknown>,
];
const ROWS: Row[] = [
  ['etcdctl 3.4', ETCDCTL, etcdctl(ETCDCTL)],
  ['the newest etcdctl', ETCDCTL_NEWEST, etcdctl(ETCDCTL_NEWEST)],
  ['npm etcd3', process.execPath, npmEtcd3],
  ['python-etcd3', python('etcd3-py'), script(python('etcd3-py'), PYTHON_ETCD3)],
];
const LONG_ROWS: Row[] = [
  ['etcd3gw', python('etcd3gw'), script(python('etcd3gw'), ETCD3GW)],
  ['jetcd', join(TOOLS, 'jetcd'), jetcd],
];

for (const [library, installed = '', lock] of isLong ? [...ROWS, ...LONG_ROWS] : ROWS) {
  it.runIf(existsSync(installed) || process.env.CI !== undefined)(
    `${library} locks its tenant's name, and no other`,
    async () => {
      await lock('pay/job');
      await expect(lock('shop/job')).rejects.toThrow(/permission denied|Forbidden/);
    },
  );
}
