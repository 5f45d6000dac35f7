import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, it, onTestFinished } from 'vitest';
import { Member } from '../support/cluster.ts';
import { freePorts } from '../support/ports.ts';
import { testsWith } from '../support/tools.ts';
import { until } from '../support/until.ts';

const RESOLVER = fileURLToPath(new URL('../support/hanging-resolver.c', import.meta.url));

it.runIf(process.platform === 'linux' && testsWith('gcc'))(
  'three members of five form a quorum, restart and stop while the other names never resolve',
  async () => {
    const directory = mkdtempSync(join(tmpdir(), 'lockstep-names-'));
    const library = join(directory, 'resolver.so');
    execFileSync('gcc', ['-shared', '-fPIC', '-o', library, RESOLVER, '-ldl']);
    const names = ['dead1', 'dead2', 'n1', 'n2', 'n3'];
    const free = await freePorts(10);
    const addressOf = (name: string) => `${name}.test:${free[names.indexOf(name)]}`;
    const members = names.slice(2).map((name, i) => {
      const ports = { peer: free[i + 2], admin: free[i + 5], etcd: 0, zookeeper: 0, redis: 0 };
      const args = [
        ...['--name', name, '--data-dir', join(directory, name)],
        ...['--initial-cluster', names.map((one) => `${one}=${addressOf(one)}`).join()],
        ...['--listen-peer', `127.0.0.1:${ports.peer}`, '--advertise-peer', addressOf(name)],
        ...['--listen-admin', `127.0.0.1:${ports.admin}`],
        ...['etcd', 'zookeeper', 'redis'].flatMap((port) => [`--listen-${port}`, 'none']),
      ];
      return new Member(name, ports, args, { LD_PRELOAD: library });
    });
    onTestFinished(async () => {
      await Promise.all(members.map((member) => member.stop()));
      rmSync(directory, { recursive: true, force: true });
    });
    const quorum = () =>
      until(
        () => members[1].healthy(),
        60_000,
        () => members[1].output,
      );

    for (const member of members) member.start();
    await quorum();
    // The others have to find the member that restarts, and it has to find them.
    await members[1].stop('SIGTERM');
    expect(members[1].exitCode).toBe(0);
    members[1].start();
    await quorum();
  },
);
