import { join } from 'node:path';
import { FEATURE_LEVEL } from '@lockstep/state-machine';
import { Cluster } from '../../support/cluster.ts';
import { closedAddress, freePort, freePorts } from '../../support/ports.ts';
import { until } from '../../support/until.ts';
import { ETCD_NEWEST, startReference } from '../etcd-targets.ts';
import { Etcdctl } from './etcdctl.ts';

/** A cluster of etcd's or of ours, with members n1, n2 …, that a comparison treats alike. */
interface Servers {
  readonly endpoints: readonly string[];
  newcomer(): Promise<Newcomer>;
  close(): Promise<unknown>;
}

/** To be started once it has been added, and stopped once it has been removed. */
interface Newcomer {
  readonly name: string;
  readonly peerUrl: string;
  start(): Promise<void>;
  stop(): Promise<void>;
}

export interface Side extends Servers {
  /** Asks n1; `<all>` are the endpoints of all members. */
  readonly etcdctl: Etcdctl;
}

export type Sides = readonly [theirs: Side, ours: Side];

const urlOf = (port: number): string => `http://127.0.0.1:${port}`;

async function startTheirs(count: number, flags: readonly string[]): Promise<Servers> {
  const founders = (await freePorts(count)).map((port, i) => [`n${i + 1}`, urlOf(port)] as const);
  const start = (name: string, peer: string, state: string) => {
    const all = [...new Map([...founders, [name, peer]])].map((member) => member.join('='));
    return startReference(ETCD_NEWEST, [
      ...['--name', name, '--listen-peer-urls', peer, '--initial-advertise-peer-urls', peer],
      ...['--initial-cluster', all.join(), '--initial-cluster-state', state],
      // Else it refuses changes for five seconds after a member has connected.
      ...[`--strict-reconfig-check=${count === 1}`, ...flags],
    ]);
  };
  const members = await Promise.all(founders.map(([name, peer]) => start(name, peer, 'new')));
  for (const { endpoints } of members) {
    const versions = async () => (await fetch(`http://${endpoints}/version`)).text();
    await until(
      async () => /"etcdcluster":"3\.[1-9].*"storage":"3\./.test(await versions()),
      60_000,
    );
  }
  return {
    endpoints: members.map(({ endpoints }) => endpoints),
    async newcomer() {
      const name = `j${members.length - count + 1}`;
      const peerUrl = urlOf(await freePort());
      return {
        name,
        peerUrl,
        start: async () => void members.push(await start(name, peerUrl, 'existing')),
        stop: () => members.at(-1)!.close(),
      };
    },
    close: () => Promise.all(members.map((member) => member.close())),
  };
}

/** Logins and more of what etcd has are refused until all members have told their release. */
export async function startAgreed(count: number, flags: readonly string[]): Promise<Cluster> {
  const cluster = await Cluster.start(count, flags);
  for (const member of cluster.members) {
    await until(async () => (await member.status())?.self.featureLevel === FEATURE_LEVEL, 60_000);
  }
  return cluster;
}

function serversOf(cluster: Cluster): Servers {
  return {
    endpoints: cluster.members.map(({ ports }) => `127.0.0.1:${ports.etcd}`),
    async newcomer() {
      const member = await cluster.newcomer();
      return {
        name: member.name,
        peerUrl: urlOf(member.peerPort),
        async start() {
          member.start();
          cluster.admit(member);
          await cluster.allHealthy();
        },
        stop: () => cluster.forget(member),
      };
    },
    close: () => cluster.stop(),
  };
}

/** Fresh clusters of `count` members, both started with `flags`. */
export async function startSides(count: number, flags: readonly string[]): Promise<Sides> {
  const [theirs, cluster] = await Promise.all([
    startTheirs(count, flags),
    startAgreed(count, flags),
  ]);
  const unused = { closed: await closedAddress(), elsewhere: await closedAddress() };
  const sideOf = async (servers: Servers): Promise<Side> => {
    const first = servers.endpoints[0]!;
    const names = {
      file: join(cluster.directory, first),
      all: servers.endpoints.join(),
      ...unused,
    };
    const etcdctl = new Etcdctl(first, names);
    await etcdctl.nameMembers();
    return { ...servers, etcdctl };
  };
  return await Promise.all([sideOf(theirs), sideOf(serversOf(cluster))]);
}
