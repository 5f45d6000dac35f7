import { type Fault, FaultyCluster } from '../../support/faulty-cluster.ts';
import type { Protocol } from './contender.ts';

/** Three nodes, numbered from 0. */
export interface Service {
  readonly ports: Partial<Record<Protocol, readonly number[]>>;
  leader(): Promise<number>;
  inject(fault: Fault, node: number): Promise<void>;
  /** Ends the fault, and waits until every node serves. */
  heal(): Promise<void>;
  stop(): Promise<void>;
}

export async function lockstep(main?: string): Promise<Service> {
  const faulty = await FaultyCluster.start(main);
  const { members } = faulty.cluster;
  return {
    ports: {
      etcd: members.map(({ ports }) => ports.etcd),
      zookeeper: members.map(({ ports }) => ports.zookeeper),
      sentinel: members.map((member) => faulty.sentinelPort(member)),
      consul: members.map((member) => faulty.consulPort(member)),
    },
    leader: async () => members.indexOf(await faulty.cluster.leader()),
    inject: (fault, node) => faulty.inject(fault, members[node]!),
    async heal() {
      const crashed = members.find((member) => member.failures > 0);
      if (crashed !== undefined) throw new Error(`${crashed.name} has crashed: ${crashed.output}`);
      await faulty.heal();
    },
    stop: () => faulty.stop(),
  };
}
