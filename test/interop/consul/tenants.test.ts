// Unchanged Consul clients, logged in as tenants of a cluster that serves no anonymous client.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { request } from 'node:https';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { TestAuthority } from '../../support/certificates.ts';
import { Cluster } from '../../support/cluster.ts';
import { freePort } from '../../support/ports.ts';
import { isLong } from '../../support/rounds.ts';
import { addTenant, setAuth } from '../../support/tenants.ts';
import { TOOLS } from '../../support/tools.ts';
import { Command } from './command.ts';
import { CONSUL, ConsulCluster, clientEnvironment, testsWithFile } from './servers.ts';

const program = (name: string): string =>
  fileURLToPath(new URL(`./clients/${name}`, import.meta.url));
const adminOf = ({ members }: Cluster): string => `127.0.0.1:${members[0]!.ports.admin}`;

const ONLY_CONSUL = ['etcd', 'zookeeper', 'redis'].flatMap((name) => [`--listen-${name}`, 'none']);

/** Each program's keys begin with the name of its tenant. */
const PROGRAMS = [
  { tenant: 'npm', command: [process.execPath, program('npm-consul.mjs')], runs: true },
  {
    tenant: 'py',
    command: [join(TOOLS, 'py-consul', 'bin', 'python'), program('py_consul_program.py')],
    runs: true,
  },
  { tenant: 'go', command: [join(TOOLS, 'consul-api')], runs: isLong },
];

describe("with a tenant's secret as its token", () => {
  let ours: ConsulCluster;
  const environments = new Map<string, NodeJS.ProcessEnv>();
  beforeAll(async () => {
    ours = await ConsulCluster.start(1, undefined, ONLY_CONSUL);
    for (const tenant of ['npm', 'py', 'go', 'cli']) {
      const CONSUL_HTTP_TOKEN = await addTenant(adminOf(ours.cluster), tenant);
      environments.set(tenant, { ...clientEnvironment(ours.address), CONSUL_HTTP_TOKEN });
    }
    await setAuth(adminOf(ours.cluster), true);
  });
  afterAll(() => ours?.stop());

  for (const { tenant, command, runs } of PROGRAMS) {
    it.runIf(runs && testsWithFile(command[0]!))(
      `the ${tenant} library counts under a lock`,
      async () => {
        const env = environments.get(tenant)!;
        const client = new Command([...command, ours.address, '4'], { env });
        expect(await client.succeeds()).toBe('half\nok\n');
      },
    );
  }

  it.runIf(isLong && testsWithFile(CONSUL))('consul lock holds its own names only', async () => {
    const lock = (slots: number, name: string, env = environments.get('cli')!) =>
      new Command([CONSUL, 'lock', `-n=${slots}`, name, 'echo held'], { env }).succeeds();
    for (const slots of [1, 2]) expect(await lock(slots, `cli/job${slots}`)).toBe('held\n');
    await expect(lock(1, 'go/job')).rejects.toThrow('403');
    await expect(lock(1, 'cli/job', clientEnvironment(ours.address))).rejects.toThrow('403');
  });
});

it("a certificate logs in as its tenant, unless the request has another's secret", async () => {
  const authority = new TestAuthority();
  onTestFinished(() => authority.remove());
  const [member, port] = [await authority.issueLocal('member'), await freePort()];
  const tls = [
    '--cert-file',
    member.cert,
    '--key-file',
    member.key,
    '--trusted-ca-file',
    authority.ca,
  ];
  const cluster = await Cluster.start(1, [
    ...tls,
    ...ONLY_CONSUL,
    '--listen-consul',
    `127.0.0.1:${port}`,
  ]);
  onTestFinished(() => cluster.stop());
  await addTenant(adminOf(cluster), 'pay', { certificates: ['payments'] });
  const secret = await addTenant(adminOf(cluster), 'web');
  await setAuth(adminOf(cluster), true);

  async function statuses(commonName: string, token = ''): Promise<number[]> {
    const files = await authority.issue(commonName);
    const [ca, cert, key] = [authority.ca, files.cert, files.key].map((file) => readFileSync(file));
    const options = { method: 'PUT', ca, cert, key, headers: { 'X-Consul-Token': token } };
    const put = async (name: string): Promise<number> => {
      const sent = request(`https://127.0.0.1:${port}/v1/kv/${name}`, options).end();
      return (await once(sent, 'response'))[0].resume().statusCode;
    };
    return [await put('pay/a'), await put('web/a')];
  }
  expect(await statuses('payments')).toEqual([200, 403]);
  expect(await statuses('payments', secret)).toEqual([403, 200]);
  expect(await statuses('unknown')).toEqual([403, 403]);
});
