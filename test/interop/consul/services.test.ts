// Services and checks on three members: a lock that ends with a check, and Vault with its defaults.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { freePorts } from '../../support/ports.ts';
import { isLong } from '../../support/rounds.ts';
import { TOOLS } from '../../support/tools.ts';
import { pass, until } from '../../support/until.ts';
import { Command } from './command.ts';
import { ConsulCluster, clientEnvironment, testsWithFile } from './servers.ts';

const VAULT = join(TOOLS, 'vault', 'bin', 'vault');
const TEMPLATE = join(TOOLS, 'consul-template', 'consul-template');
const WITHIN_MS = 120_000;

/** Some of Vault's libraries would look for a cloud's metadata service or start a D-Bus. */
const VAULT_ENVIRONMENT = {
  PATH: process.env.PATH,
  CHECKPOINT_DISABLE: '1',
  AWS_EC2_METADATA_DISABLED: 'true',
  SNOWFLAKE_DISABLE_PLATFORM_DETECTION: 'true',
  DBUS_SESSION_BUS_ADDRESS: 'disabled:',
};

/** `line` is like `GET kv/a`. Both Consul's and Vault's paths begin with /v1/. */
async function ask(address: string, line: string, body?: object, headers = {}) {
  const [method, path] = line.split(' ') as [string, string];
  const init = { method, headers, body: body ? JSON.stringify(body) : null };
  const response = await fetch(`http://${address}/v1/${path}`, init);
  const text = await response.text();
  if (!response.ok) throw new Error(`${line}: ${response.status} ${text}`);
  return text === '' ? undefined : JSON.parse(text);
}

describe('services on three members', () => {
  let ours: ConsulCluster;
  beforeAll(async () => {
    ours = await ConsulCluster.start(3);
  });
  afterAll(() => ours?.stop());

  it('takes reports at any member, and passes a lock on when its check lapses', async () => {
    const [first, second, third] = ours.addresses as [string, string, string];
    const job = (TTL: string) => ({ Name: 'job', Check: { TTL } });
    await ask(first, 'PUT agent/service/register', job('1h'));
    for (const verb of ['pass', 'warn', 'pass', 'pass', 'fail', 'pass']) {
      for (const member of [second, third])
        await ask(member, `PUT agent/check/${verb}/service:job`);
      const healthy = await ask(first, 'GET health/service/job?passing');
      expect(healthy, verb).toHaveLength(verb === 'pass' ? 1 : 0);
    }
    const checked = { ServiceChecks: [{ ID: 'service:job' }], LockDelay: '0s' };
    const holder = await ask(second, 'PUT session/create', checked);
    const next = await ask(third, 'PUT session/create');
    const acquires = ({ ID }: { ID: string }) => ask(third, `PUT kv/job?acquire=${ID}`);
    expect([await acquires(holder), await acquires(next)]).toEqual([true, false]);

    await ask(third, 'PUT agent/service/register', job('100ms'));
    await until(() => acquires(next), WITHIN_MS);
    expect(await ask(first, 'GET session/list')).toMatchObject([next]);
    expect(await ask(second, 'GET health/checks/job')).toMatchObject([{ Output: 'TTL expired' }]);
    expect(new Set(await ours.cluster.stateHashes()).size).toBe(1);
  });

  it.runIf(isLong && testsWithFile(VAULT) && testsWithFile(TEMPLATE))(
    'lets two Vault nodes register, elect and fail over, and consul-template follow',
    async () => {
      const folder = mkdtempSync(join(tmpdir(), 'lockstep-vault-'));
      onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
      const file = (name: string, content: string): string => {
        writeFileSync(join(folder, name), content);
        return join(folder, name);
      };
      const leader = await ours.cluster.leader();
      const followers = ours.addresses.filter((address) => address !== ours.addressOf(leader));
      const ports = await freePorts(4);

      async function startVault(at: number) {
        const [address, peer] = [ports[at], ports[at + 2]].map((port) => `127.0.0.1:${port}`);
        const settings = {
          storage: { consul: { address: followers[at] } },
          listener: { tcp: { address, cluster_address: peer, tls_disable: true } },
          api_addr: `http://${address}`,
          cluster_addr: `https://${peer}`,
          disable_mlock: true,
        };
        const config = `-config=${file(`vault-${at}.json`, JSON.stringify(settings))}`;
        const env = { ...VAULT_ENVIRONMENT, HOME: folder };
        const command = new Command([VAULT, 'server', config], { env });
        await command.prints('Vault server started');
        return { address: address!, command };
      }

      const services = (tag: string) =>
        `{{range service "${tag}.vault"}}{{.Address}}:{{.Port}}{{end}}`;
      const source = file(
        'template',
        `active ${services('active')}, standby ${services('standby')}`,
      );
      const rendered = file('rendered', '');
      const template = new Command([TEMPLATE, '-template', `${source}:${rendered}`], {
        env: { ...VAULT_ENVIRONMENT, ...clientEnvironment(followers[0]), HOME: folder },
      });
      async function shows(active: string, standby: string): Promise<void> {
        const text = (): string => readFileSync(rendered, 'utf8');
        const wanted = `active ${active}, standby ${standby}`;
        await until(
          () => text() === wanted,
          WITHIN_MS,
          () => `'${wanted}', not '${text()}'`,
        );
      }

      const [one, two] = await Promise.all([startVault(0), startVault(1)]);
      const shares = { secret_shares: 1, secret_threshold: 1 };
      const { keys, root_token } = await ask(one.address, 'PUT sys/init', shares);
      const root = { 'X-Vault-Token': root_token };
      const unseal = (address: string) => ask(address, 'PUT sys/unseal', { key: keys[0] });
      await unseal(one.address);
      await shows(one.address, '');
      await unseal(two.address);
      await shows(one.address, two.address);
      await ask(one.address, 'POST sys/mounts/secret', { type: 'kv' }, root);
      await ask(one.address, 'PUT secret/db', { password: 'kept' }, root);
      // Longer than two TTLs of Vault's check.
      await pass(11_000);
      await shows(one.address, two.address);

      // Not `killLeader`: by now, the member of a Vault node may lead.
      await leader.stop('SIGKILL');
      await ours.cluster.leader();
      await shows(one.address, two.address);
      one.command.process.kill('SIGKILL');
      await shows(two.address, '');
      const { data } = await ask(two.address, 'GET secret/db', undefined, root);
      expect(data).toEqual({ password: 'kept' });
      two.command.process.kill('SIGTERM');
      await two.command.succeeds();
      await shows('', '');
      expect(await ask(followers[1]!, 'GET health/checks/vault')).toMatchObject([
        { ServiceID: `vault:${one.address}`, Status: 'critical' },
      ]);

      const complaints = ({ output }: Command) => output.match(/^.*\[(WARN|ERR).*$/gm) ?? [];
      const ofVault = [...complaints(one.command), ...complaints(two.command)];
      // Vault logs that it dropped a notification between its own goroutines, also with Consul.
      const isAboutUs = (line: string) =>
        /consul|response code/i.test(line) && !/notify dropped$/.test(line);
      expect(ofVault.filter(isAboutUs)).toEqual([]);
      expect(complaints(template)).toEqual([]);
    },
    600_000,
  );
});
