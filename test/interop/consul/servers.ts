// The two sides of the Consul tests: a real Consul server, and members with the Consul port open.
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Cluster, type Member } from '../../support/cluster.ts';
import { freePorts } from '../../support/ports.ts';
import { spawnTied } from '../../support/processes.ts';
import { TOOLS } from '../../support/tools.ts';
import { until } from '../../support/until.ts';

export const CONSUL = join(TOOLS, 'consul', 'bin', 'consul');
/** Whether tests with this file run: where it is installed, and in CI, where it has to be. */
export const testsWithFile = (file: string): boolean =>
  existsSync(file) || process.env.CI !== undefined;

/** The environment of a Consul client. The user's own Consul settings and proxies stay out of it. */
export function clientEnvironment(address?: string): NodeJS.ProcessEnv {
  const inherited = Object.entries(process.env).filter(
    ([name]) => !/^(CONSUL|TF)_|_proxy$/i.test(name),
  );
  const own = { CHECKPOINT_DISABLE: '1', ...(address && { CONSUL_HTTP_ADDR: address }) };
  return { ...Object.fromEntries(inherited), ...own };
}

/** Sessions can be created last of all: Consul registers its node after the election, and Lockstep
 * first agrees on the feature level. */
async function takesSessions(address: string, token: string | undefined): Promise<boolean> {
  const request = {
    method: 'PUT',
    headers: token === undefined ? {} : { 'x-consul-token': token },
  };
  const url = `http://${address}/v1/session`;
  const created = await fetch(`${url}/create`, request).catch(() => undefined);
  if (!created?.ok) return false;
  const { ID } = (await created.json()) as { ID: string };
  return (await fetch(`${url}/destroy/${ID}`, request)).ok;
}

export interface ConsulOptions {
  /** Turns ACLs on, and is the only token that they know. */
  readonly token?: string;
  /** Further settings. With `cert_file`, the server also listens at `secureAddress`. */
  readonly settings?: Record<string, unknown>;
}

/** One server named like Lockstep's first member. Not `-dev`, which indents its JSON. */
export class RealConsul {
  readonly address: string;
  readonly secureAddress: string;
  readonly #directory = mkdtempSync(join(tmpdir(), 'lockstep-consul-'));
  readonly #process: ChildProcess;
  #output = '';

  private constructor([http, https, server, gossip]: number[], { token, settings }: ConsulOptions) {
    this.address = `127.0.0.1:${http}`;
    this.secureAddress = `127.0.0.1:${https}`;
    const closed = { dns: -1, grpc: -1, serf_wan: -1 };
    const config = {
      server: true,
      bootstrap: true,
      node_name: 'n1',
      data_dir: join(this.#directory, 'data'),
      bind_addr: '127.0.0.1',
      client_addr: '127.0.0.1',
      ports: { http, https: settings?.cert_file ? https : -1, server, serf_lan: gossip, ...closed },
      disable_update_check: true,
      performance: { raft_multiplier: 1 },
      ...(token && {
        primary_datacenter: 'dc1',
        acl: { enabled: true, default_policy: 'deny', tokens: { master: token, agent: token } },
      }),
      ...settings,
    };
    const file = join(this.#directory, 'consul.json');
    writeFileSync(file, JSON.stringify(config));
    this.#process = spawnTied(CONSUL, ['agent', '-config-file', file], {
      env: clientEnvironment(),
    });
    for (const stream of [this.#process.stdout!, this.#process.stderr!]) {
      stream.on('data', (bytes: Buffer) => {
        this.#output = `${this.#output}${bytes}`.slice(-5000);
      });
    }
  }

  static async start(options: ConsulOptions = {}): Promise<RealConsul> {
    const consul = new RealConsul(await freePorts(4), options);
    const isReady = () => takesSessions(consul.address, options.token);
    await until(isReady, 120_000, () => consul.#output).catch(async (error) => {
      await consul.stop();
      throw error;
    });
    return consul;
  }

  async stop(): Promise<void> {
    if (this.#process.kill('SIGKILL')) await once(this.#process, 'close');
    rmSync(this.#directory, { recursive: true, force: true });
  }
}

/** Members with the Consul port open. */
export class ConsulCluster {
  readonly cluster: Cluster;
  /** In the order of the members. */
  readonly addresses: readonly string[];

  private constructor(cluster: Cluster, addresses: readonly string[]) {
    this.cluster = cluster;
    this.addresses = addresses;
  }

  static async start(count: number, token?: string, flags: string[] = []): Promise<ConsulCluster> {
    const addresses = (await freePorts(count)).map((port) => `127.0.0.1:${port}`);
    let tokenFile = '';
    const cluster = await Cluster.start(count, flags, {
      dataDirectory(name, directory) {
        tokenFile = join(directory, 'consul-token');
        if (token !== undefined) writeFileSync(tokenFile, `${token}\n`);
        return join(directory, name);
      },
      env: (name) => ({
        LOCKSTEP_LISTEN_CONSUL: addresses[Number(name.slice(1)) - 1],
        ...(token && { LOCKSTEP_CONSUL_TOKEN_FILE: tokenFile }),
      }),
    });
    for (const address of addresses) await until(() => takesSessions(address, token), 60_000);
    return new ConsulCluster(cluster, addresses);
  }

  get address(): string {
    return this.addresses[0]!;
  }

  addressOf(member: Member): string {
    return this.addresses[this.cluster.members.indexOf(member)]!;
  }

  /** Consul's clients know one address. A follower's survives `killLeader`. */
  async followerAddress(): Promise<string> {
    return this.addressOf(await this.cluster.follower());
  }

  /** Kills the leader, and starts it again once another member leads. */
  async killLeader(): Promise<void> {
    const leader = await this.cluster.leader();
    await leader.stop('SIGKILL');
    await this.cluster.leader();
    leader.start();
    await this.cluster.allHealthy();
  }

  stop(): Promise<void> {
    return this.cluster.stop();
  }
}
