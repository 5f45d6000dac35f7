import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { BIN, Cluster, type Member } from '../support/cluster.ts';
import { memberEnvironment, spawnTied } from '../support/processes.ts';
import { until } from '../support/until.ts';

const probe = (member: Member, path: string) =>
  fetch(`http://127.0.0.1:${member.ports.admin}${path}`).then(
    (answer) => answer.status,
    () => 0,
  );
const answers = (member: Member, path: string, status: number) =>
  until(
    async () => (await probe(member, path)) === status,
    20_000,
    () => `${path} ${status}`,
  );

const AS_PID_1 = ['--user', '--map-root-user', '--pid', '--fork', '--kill-child'];
const hasNamespaces = spawnSync('unshare', [...AS_PID_1, 'true']).status === 0;

describe('probes and signals', () => {
  let cluster: Cluster;
  beforeAll(async () => {
    cluster = await Cluster.start(2, [], { main: BIN });
  });
  afterAll(() => cluster?.stop());

  it('a member survives SIGHUP; without a quorum it is live, not ready, and stops', async () => {
    const [first, second] = cluster.members as [Member, Member];
    first.signal('SIGHUP');
    await answers(first, '/readyz', 200);
    await second.stop();
    await answers(first, '/readyz', 503);
    expect(await probe(first, '/livez')).toBe(200);
    await first.stop('SIGTERM');
    expect(first.exitCode).toBe(0);
  });

  it.runIf(hasNamespaces).each(['SIGTERM', 'SIGINT'])(
    'PID 1 that waits to join is live, not ready, and stops on %s',
    async (signal) => {
      const joiner = await cluster.newcomer();
      const words = [...AS_PID_1, process.execPath, BIN, ...joiner.args];
      const outer = spawnTied('unshare', words, { env: memberEnvironment() });
      await answers(joiner, '/livez', 200);
      expect([await probe(joiner, '/livez'), await probe(joiner, '/readyz')]).toEqual([200, 503]);
      const pid = Number(readFileSync(`/proc/${outer.pid}/task/${outer.pid}/children`, 'utf8'));
      process.kill(pid, signal);
      expect(await once(outer, 'exit')).toEqual([0, null]);
    },
  );

  it('a starting member stops when the demo that started it is gone', async () => {
    const joiner = await cluster.newcomer();
    const child = spawnTied(process.execPath, [BIN, ...joiner.args], {
      stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
    });
    child.disconnect();
    expect(await once(child, 'exit')).toEqual([0, null]);
  });
});
