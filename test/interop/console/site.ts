// A cluster for the browser: on plain ports, or as `lockstep init` sets it up.
import { mkdtempSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { lockstep } from '../../../apps/lockstep/test/run-command.ts';
import { Cluster, Member } from '../../support/cluster.ts';
import { freePortRange } from '../../support/ports.ts';
import { Relay, splice } from '../../support/relay.ts';
import { consoleOf, PATIENT_MEMBERS } from './browser.ts';

export interface Site {
  /** Its members' `ports` take plain connections. */
  readonly cluster: Cluster;
  readonly token: string;
  /** Where a browser finds a member's console. */
  urlOf(member: Member): string;
  stop(): Promise<void>;
}

export async function plainSite(count = 3, flags: string[] = []): Promise<Site> {
  const token = 'the-admin-token-of-this-test';
  const env = () => ({ LOCKSTEP_ADMIN_TOKEN: token });
  const cluster = await Cluster.start(count, [...PATIENT_MEMBERS, ...flags], { env });
  return { cluster, token, urlOf: consoleOf, stop: () => cluster.stop() };
}

/** The browser connects directly. Relays add TLS and the admin certificate for the other clients. */
export async function initializedSite(): Promise<Site> {
  const dir = mkdtempSync(join(tmpdir(), 'lockstep-console-'));
  const names = ['n1', 'n2', 'n3'];
  const hosts = names.map((name) => `${name}=127.0.0.1`);
  await lockstep('init', ...hosts, '--dir', dir, '--base-port', `${await freePortRange(18)}`);
  const read = (path: string) => readFileSync(join(dir, path), 'utf8');
  const [ca, cert, key] = ['ca', 'client', 'client-key'].map((name) => read(`admin/${name}.pem`));
  const portOf = (name: string, listener: string) =>
    Number(
      new RegExp(`^listen-${listener}: .*:(\\d+)$`, 'm').exec(read(`${name}/lockstep.yaml`))![1],
    );
  const relays: Relay[] = [];
  const memberOf = async (name: string) => {
    const relayed = async (listener: string, ALPNProtocols?: string[]) => {
      const to = { host: '127.0.0.1', port: portOf(name, listener), ca, cert, key, ALPNProtocols };
      const relay = await Relay.open((client) => splice(client, connect(to)));
      relays.push(relay);
      return relay.port;
    };
    const ports = {
      peer: portOf(name, 'peer'),
      etcd: await relayed('etcd', ['h2']),
      zookeeper: await relayed('zookeeper-tls'),
      redis: await relayed('redis-tls'),
      admin: await relayed('admin'),
    };
    return new Member(name, ports, [
      '--config',
      join(dir, name, 'lockstep.yaml'),
      ...PATIENT_MEMBERS,
    ]);
  };
  const cluster = Cluster.of(dir, await Promise.all(names.map(memberOf)));
  const stop = () => {
    for (const relay of relays) relay.close();
    return cluster.stop();
  };
  for (const member of cluster.members) member.start();
  await cluster.allHealthy().catch((error) => stop().then(() => Promise.reject(error)));
  const urlOf = ({ name }: Member) => `https://127.0.0.1:${portOf(name, 'admin')}/`;
  return { cluster, token: read('admin/admin-token').trim(), urlOf, stop };
}

export const SITES = [
  ['plain HTTP', plainSite],
  ['TLS after init', initializedSite],
] as const;
