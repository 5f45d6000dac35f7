// Three members with all four protocols, behind proxies. ../chaos/faults.ts has what can be done to them.
import assert from 'node:assert';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { SlowDisks, SmallDisks } from '../chaos/disks.ts';
import { FAULTS } from '../chaos/faults.ts';
import type { Nodes } from '../chaos/nodes.ts';
import { PeerNetwork } from '../chaos/peer-network.ts';
import { Cluster, type Member } from './cluster.ts';
import { freePort, freePorts } from './ports.ts';
import { transferLeader } from './transfer-leader.ts';
import { until } from './until.ts';

export interface MemberSettings {
  /** The build that the members start as. */
  readonly main?: string | undefined;
  readonly env?: NodeJS.ProcessEnv;
  /** `slow` disks can be slowed down. `small` ones can be filled; they are memory, so never slow. */
  readonly disks?: 'slow' | 'small' | undefined;
}

interface Parts {
  readonly ports?: Nodes['ports'];
  readonly network?: PeerNetwork;
  readonly slowDisks?: SlowDisks | undefined;
  readonly smallDisks?: SmallDisks | undefined;
  /** Runs after the members have stopped. */
  readonly remove?: () => unknown;
}

export class FaultyCluster implements Nodes {
  readonly cluster: Cluster;
  readonly ports: Nodes['ports'];
  readonly network: PeerNetwork;
  readonly ids: number[] = [];
  readonly smallDisks: SmallDisks | undefined;
  readonly #parts: Parts;

  /** A cluster that was started without proxies has only the faults of its processes. */
  constructor(cluster: Cluster, parts: Parts = {}) {
    const of = (protocol: 'etcd' | 'zookeeper' | 'redis'): number[] =>
      cluster.members.map(({ ports }) => ports[protocol]);
    this.cluster = cluster;
    this.ports = {
      etcd: of('etcd'),
      zookeeper: of('zookeeper'),
      redis: of('redis'),
      ...parts.ports,
    };
    this.network = parts.network ?? new PeerNetwork();
    this.smallDisks = parts.smallDisks;
    this.#parts = parts;
  }

  static async start({ main, env, disks }: MemberSettings = {}): Promise<FaultyCluster> {
    const network = new PeerNetwork();
    const directory = mkdtempSync(join(tmpdir(), 'lockstep-disks-'));
    const slowDisks = disks === 'slow' ? SlowDisks.build(directory) : undefined;
    const smallDisks = disks === 'small' ? new SmallDisks() : undefined;
    const free = await freePorts(9);
    const ports = { sentinel: free.slice(0, 3), consul: free.slice(3, 6), cluster: free.slice(6) };
    const own = (all: number[], name: string) => `127.0.0.1:${all[Number(name.slice(1)) - 1]}`;
    const cluster = await Cluster.start(3, [], {
      main,
      peerProxy: async (_, port) => network.proxy(port, await freePort()),
      ...(smallDisks && { dataDirectory: (name) => smallDisks.add(name, directory) }),
      env: (name) => ({
        ...slowDisks?.env(name),
        ...env,
        LOCKSTEP_LISTEN_REDIS_SENTINEL: own(ports.sentinel, name),
        LOCKSTEP_LISTEN_CONSUL: own(ports.consul, name),
        LOCKSTEP_LISTEN_REDIS_CLUSTER: own(ports.cluster, name),
      }),
    });
    function remove(): void {
      smallDisks?.unmount();
      rmSync(directory, { recursive: true, force: true });
    }
    const faulty = new FaultyCluster(cluster, { ports, network, slowDisks, smallDisks, remove });
    for (const [node, member] of cluster.members.entries()) {
      await until(async () => {
        const { id, featureLevel } = (await member.status())!.self;
        faulty.ids[node] = id;
        // A new cluster rises from level 1 to its own in one step.
        return featureLevel > 1;
      }, 60_000);
    }
    return faulty;
  }

  sentinelPort(member: Member): number {
    return this.ports.sentinel![this.#nodeOf(member)]!;
  }

  clusterPort(member: Member): number {
    return this.ports.cluster![this.#nodeOf(member)]!;
  }

  others(member: Member): Member[] {
    return this.cluster.members.filter((other) => other !== member);
  }

  /** The fault lasts until `heal`. */
  async inject(fault: 'reset' | 'delay' | 'freeze' | 'kill', member: Member): Promise<void> {
    await FAULTS[fault](this, this.#nodeOf(member));
  }

  /** Resets the peer connection between two members. Both still reach the third. */
  cutLink(one: Member, other: Member): void {
    this.network.cut(this.#idOf(one), this.#idOf(other));
  }

  /** Holds back what `from` sends to `to`. The other direction still works. */
  delayOneWay(from: Member, to: Member): void {
    this.network.silence(this.#idOf(from), this.#idOf(to), this.#idOf(from));
  }

  pid(node: number): number | undefined {
    return this.#at(node).running ? this.#at(node).pid : undefined;
  }

  logs(): string[] {
    return this.cluster.members.map(({ output }) => output);
  }

  async leader(withinMs?: number): Promise<number> {
    return this.#nodeOf(await this.cluster.leader(withinMs));
  }

  signal(node: number, signal: NodeJS.Signals): void {
    this.#at(node).signal(signal);
  }

  halt(node: number, signal: NodeJS.Signals): Promise<void> {
    return this.#at(node).stop(signal);
  }

  resume(node: number): void {
    if (this.#at(node).running) this.signal(node, 'SIGCONT');
    else this.#at(node).start();
  }

  serves(node: number): Promise<void> {
    const member = this.#at(node);
    const describe = (): string => `${member.name} serves: ${member.output.slice(-3000)}`;
    return until(() => member.healthy(), 120_000, describe);
  }

  async slowSyncs(node: number, ms: number): Promise<void> {
    assert(this.#parts.slowDisks, "the cluster was not started with `disks: 'slow'`");
    this.#parts.slowDisks.set(this.#at(node).name, ms);
  }

  transfer(node: number): Promise<void> {
    return transferLeader(this.cluster, this.#at(node));
  }

  async heal(): Promise<void> {
    this.network.heal();
    for (const node of this.cluster.members.keys()) this.resume(node);
    for (const node of this.cluster.members.keys()) await this.serves(node);
  }

  async stop(): Promise<void> {
    await this.cluster.stop();
    await this.network.close();
    await this.#parts.remove?.();
  }

  #at(node: number): Member {
    return this.cluster.members[node]!;
  }

  #nodeOf(member: Member): number {
    return this.cluster.members.indexOf(member);
  }

  #idOf(member: Member): number {
    return this.ids[this.#nodeOf(member)]!;
  }
}
