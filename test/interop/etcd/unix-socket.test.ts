// @module-tag release

import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { get } from 'node:http';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../../support/cluster.ts';
import { ETCDCTL_NEWEST, etcdctls } from '../etcd-targets.ts';

const statusOf = (socketPath: string, path: string) =>
  new Promise((resolve, reject) => {
    const asked = get({ socketPath, path, agent: false });
    asked.on('response', (answer) => resolve(answer.resume().statusCode)).on('error', reject);
  });

it.runIf(ETCDCTL_NEWEST !== undefined || process.env.CI !== undefined)(
  'etcdctl reaches a member at Unix sockets, also after that was killed',
  async () => {
    const cwd = mkdtempSync(join(tmpdir(), 'lockstep-'));
    onTestFinished(() => rmSync(cwd, { recursive: true, force: true }));
    const files = [join(cwd, 'etcd'), join(cwd, 'localhost:2379'), join(cwd, 'metrics')] as const;
    const url = `unix://${files[0]}`;
    const cluster = await Cluster.start(1, [
      ...['--listen-etcd', `${url},unix://${relative('.', files[1])}`],
      ...['--advertise-client-urls', url, '--listen-metrics-urls', `unix://${files[2]}`],
    ]);
    onTestFinished(() => cluster.stop());
    const member = cluster.members[0]!;
    const ask = (etcdctl: string, at: string, ...args: string[]) =>
      execFileSync(etcdctl, ['--endpoints', at, ...args], { cwd, encoding: 'utf8', stdio: 'pipe' });

    expect(ask(ETCDCTL_NEWEST!, url, 'put', 'k', 'v')).toBe('OK\n');
    expect(ask(ETCDCTL_NEWEST!, url, 'member', 'list')).toContain(`, ${url}, `);
    for (const file of files) expect(await statusOf(file, '/metrics')).toBe(200);

    await member.stop('SIGKILL');
    expect(files.filter(existsSync)).toEqual(files);
    member.start();
    await cluster.allHealthy();
    for (const etcdctl of etcdctls()) {
      expect(ask(etcdctl, 'unix://localhost:2379', 'get', 'k')).toBe('k\nv\n');
    }

    await member.stop('SIGTERM');
    expect(files.filter(existsSync)).toEqual([]);
  },
);
