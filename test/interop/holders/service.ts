import assert from 'node:assert';
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { SlowDisks } from '../../chaos/disks.ts';
import { type Fault, FaultyCluster } from '../../support/faulty-cluster.ts';
import type { Protocol } from './contender.ts';

const LOG_CHARACTERS_MAX = 10_000_000;

/** Three nodes, numbered from 0. */
export interface Service {
  readonly ports: Partial<Record<Protocol | 'sentinel', readonly number[]>>;
  leader(): Promise<number>;
  /** The node's main process, while it runs. */
  pid(node: number): number | undefined;
  /** What each node has printed, over all its starts. */
  logs(): string[];
  inject(fault: Fault, node: number): Promise<void>;
  signal(node: number, signal: 'SIGSTOP' | 'SIGCONT'): void;
  slowSyncs(node: number, ms: number): Promise<void>;
  losePackets(node: number, isLost: () => boolean): void;
  /** Sends SIGTERM, and waits for the exit. */
  shutDown(node: number): Promise<void>;
  /** Undefined if the product has no such command. */
  readonly transfer: ((from: number, to: number) => Promise<void>) | undefined;
  /** Ends the fault, and waits until every node serves. */
  heal(): Promise<void>;
  stop(): Promise<void>;
}

export async function lockstep(
  main?: string,
  env: NodeJS.ProcessEnv = {},
  options: Record<string, string> = {},
): Promise<Service> {
  const directory = mkdtempSync(join(tmpdir(), 'lockstep-disks-'));
  const disks = SlowDisks.missing() === undefined ? SlowDisks.build(directory) : undefined;
  const faulty = await FaultyCluster.start(main, (name) => ({ ...disks?.env(name), ...env }));
  const { members } = faulty.cluster;
  for (const member of members) member.outputMax = LOG_CHARACTERS_MAX;
  const admin = `--admin=127.0.0.1:${members[0]!.ports.admin}`;
  for (const option of Object.entries(options)) {
    await promisify(execFile)(process.execPath, [members[0]!.main, 'option', admin, ...option]);
  }
  return {
    ports: {
      etcd: members.map(({ ports }) => ports.etcd),
      zookeeper: members.map(({ ports }) => ports.zookeeper),
      redis: members.map(({ ports }) => ports.redis),
      sentinel: members.map((member) => faulty.sentinelPort(member)),
      consul: members.map((member) => faulty.consulPort(member)),
    },
    leader: async () => members.indexOf(await faulty.cluster.leader()),
    pid: (node) => (members[node]!.running ? members[node]!.pid : undefined),
    logs: () => members.map(({ output }) => output),
    inject: (fault, node) => faulty.inject(fault, members[node]!),
    signal: (node, signal) => members[node]!.signal(signal),
    async slowSyncs(node, ms) {
      assert(disks, 'slow syncs need Linux and a C compiler');
      disks.set(members[node]!.name, ms);
    },
    losePackets: (node, isLost) => faulty.losePackets(members[node]!, isLost),
    async shutDown(node) {
      const member = members[node]!;
      const { failures } = member;
      await member.stop('SIGTERM');
      // Reported here, so that the member can start again.
      member.failures = failures;
      assert(member.exitCode === 0, `exit code ${member.exitCode}: ${member.output.slice(-200)}`);
    },
    async transfer(from, to) {
      const member = (await members[to]!.status())?.self.id;
      const response = await fetch(`http://127.0.0.1:${members[from]!.ports.admin}/members`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ action: 'transfer-leader', member }),
      });
      assert(response.ok, await response.text());
    },
    async heal() {
      for (const { name } of members) disks?.set(name, 0);
      const crashed = members.find((member) => member.failures > 0);
      if (crashed !== undefined)
        throw new Error(`${crashed.name} has crashed: ${crashed.output.slice(-20_000)}`);
      await faulty.heal();
    },
    async stop() {
      await faulty.stop();
      rmSync(directory, { recursive: true, force: true });
    },
  };
}
