// Three members with all four protocols, of which a test can take one away for a while.
import { PeerNetwork } from '../chaos/peer-network.ts';
import { Cluster, type Member } from './cluster.ts';
import { freePort, freePorts } from './ports.ts';
import { until } from './until.ts';

/**
 * `reset` closes a member's peer connections and refuses new ones. `delay` holds its peer traffic
 * back and delivers it afterwards. Clients still reach the member during both.
 */
export const FAULTS = ['reset', 'delay', 'freeze', 'kill'] as const;
export type Fault = (typeof FAULTS)[number];

export class FaultyCluster {
  readonly cluster: Cluster;
  readonly #network: PeerNetwork;
  readonly #ports: readonly number[];
  readonly #ids = new Map<Member, number>();

  private constructor(cluster: Cluster, network: PeerNetwork, ports: readonly number[]) {
    this.cluster = cluster;
    this.#network = network;
    this.#ports = ports;
  }

  static async start(
    main?: string,
    env?: (name: string) => NodeJS.ProcessEnv,
  ): Promise<FaultyCluster> {
    const network = new PeerNetwork();
    const ports = await freePorts(9);
    const cluster = await Cluster.start(3, [], {
      main,
      peerProxy: async (_, port) => network.proxy(port, await freePort()),
      env: (name) => ({
        ...env?.(name),
        LOCKSTEP_LISTEN_REDIS_SENTINEL: `127.0.0.1:${ports[Number(name.slice(1)) - 1]}`,
        LOCKSTEP_LISTEN_CONSUL: `127.0.0.1:${ports[Number(name.slice(1)) + 2]}`,
        LOCKSTEP_LISTEN_REDIS_CLUSTER: `127.0.0.1:${ports[Number(name.slice(1)) + 5]}`,
      }),
    });
    const faulty = new FaultyCluster(cluster, network, ports);
    for (const member of cluster.members) {
      await until(async () => {
        const { id, featureLevel } = (await member.status())!.self;
        faulty.#ids.set(member, id);
        // A new cluster rises from level 1 to its own in one step.
        return featureLevel > 1;
      }, 60_000);
    }
    return faulty;
  }

  sentinelPort(member: Member): number {
    return this.#ports[this.cluster.members.indexOf(member)]!;
  }

  consulPort(member: Member): number {
    return this.#ports[this.cluster.members.indexOf(member) + 3]!;
  }

  clusterPort(member: Member): number {
    return this.#ports[this.cluster.members.indexOf(member) + 6]!;
  }

  others(member: Member): Member[] {
    return this.cluster.members.filter((other) => other !== member);
  }

  async inject(fault: Fault, member: Member): Promise<void> {
    if (fault === 'kill') return member.stop();
    if (fault === 'freeze') return member.signal('SIGSTOP');
    for (const other of this.others(member)) {
      const pair = [this.#ids.get(member)!, this.#ids.get(other)!] as const;
      if (fault === 'reset') this.#network.cut(...pair);
      else this.#network.silence(...pair);
    }
  }

  /** Resets the peer connection between two members. Both still reach the third. */
  cutLink(one: Member, other: Member): void {
    this.#network.cut(this.#ids.get(one)!, this.#ids.get(other)!);
  }

  /** Holds back what `from` sends to `to`. The other direction still works. */
  delayOneWay(from: Member, to: Member): void {
    const sender = this.#ids.get(from)!;
    this.#network.silence(sender, this.#ids.get(to)!, sender);
  }

  losePackets(member: Member, isLost: () => boolean): void {
    for (const other of this.others(member)) {
      this.#network.lose(this.#ids.get(member)!, this.#ids.get(other)!, isLost);
    }
  }

  /** Ends all faults, and waits until every member serves. */
  async heal(): Promise<void> {
    this.#network.heal();
    for (const member of this.cluster.members) {
      if (member.running) member.signal('SIGCONT');
      else member.start();
    }
    await this.cluster.allHealthy();
  }

  async stop(): Promise<void> {
    await this.cluster.stop();
    await this.#network.close();
  }
}
