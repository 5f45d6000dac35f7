// The two sides of the Consul tests: a real Consul server, and members with the Consul port open.

import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Cluster, type Member } from '../../support/cluster.ts';
import { Server } from '../../support/launcher.ts';
import { consul } from '../../support/originals.ts';
import { freePorts } from '../../support/ports.ts';
import { until } from '../../support/until.ts';

export { CONSUL } from '../../support/originals.ts';
export { clientEnvironment } from '../../support/processes.ts';

/** Whether tests with this file run: where it is installed, and in CI, where it has to be. */
export const testsWithFile = (file: string): boolean =>
  existsSync(file) || process.env.CI !== undefined;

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

/** One server named like Lockstep's first member. */
export class RealConsul extends Server {
  address = '';
  secureAddress = '';

  static async start({ token, settings }: ConsulOptions = {}): Promise<RealConsul> {
    const [http = 0, https = 0, server = 0, gossip = 0] = await freePorts(4);
    const ports = { http, https: settings?.cert_file ? https : -1, server, serf_lan: gossip };
    const acl = token && {
      primary_datacenter: 'dc1',
      acl: { enabled: true, default_policy: 'deny', tokens: { master: token, agent: token } },
    };
    const real = new RealConsul(consul('n1', ports, { bootstrap: true, ...acl, ...settings }));
    [real.address, real.secureAddress] = [`127.0.0.1:${http}`, `127.0.0.1:${https}`];
    return real.serve(() => takesSessions(real.address, token), 120_000);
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
