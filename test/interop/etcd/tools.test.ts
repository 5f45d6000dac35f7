// @module-tag release

import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Cluster } from '../../support/cluster.ts';
import { Etcd } from '../../support/etcd.ts';
import { spawnTied } from '../../support/processes.ts';
import { isLong } from '../../support/rounds.ts';
import { until } from '../../support/until.ts';
import { ETCD_NEWEST, ETCDCTL_NEWEST, type EtcdTarget, startReference } from '../etcd-targets.ts';

/** What etcdctl does with a whole cluster: copying it while it changes, and judging its speed. */

const required = process.env.CI !== undefined;

describe.runIf((ETCD_NEWEST && ETCDCTL_NEWEST) || required)('etcdctl', () => {
  let reference: EtcdTarget;
  let cluster: Cluster;
  let ours: string;

  beforeAll(async () => {
    [reference, cluster] = await Promise.all([startReference(ETCD_NEWEST), Cluster.start(1)]);
    ours = `127.0.0.1:${cluster.members[0]!.ports.etcd}`;
  });
  afterAll(async () => {
    await Promise.all([reference?.close(), cluster?.stop()]);
  });

  it.each([
    ['etcd to us', () => [reference.endpoints, ours]],
    ['us to etcd', () => [ours, reference.endpoints]],
  ] as const)(
    'make-mirror copies from %s, first what is there, then what changes',
    async (name, ends) => {
      const [from, to] = ends() as [string, string];
      const [source, target] = [from, to].map((end) => new Etcd(Number(end.split(':')[1])));
      const prefix = `${name}/`;
      const copied = async () =>
        (await target!.prefix(prefix)).kvs.map(({ key, value }) => `${key} ${value}`);
      await source!.put(`${prefix}a`, '1');
      await source!.put(`${prefix}b`, '1');
      const mirror = spawnTied(ETCDCTL_NEWEST!, [
        ...[`--endpoints=${from}`, 'make-mirror', to, `--prefix=${prefix}`],
      ]);
      try {
        await until(async () => (await copied()).length === 2, 60_000);
        await source!.put(`${prefix}a`, '2');
        await source!.delete(`${prefix}b`);
        await source!.put(`${prefix}c`, '1');
        await until(async () => (await copied()).includes(`${prefix}c 1`), 60_000);
        expect(await copied()).toEqual([`${prefix}a 2`, `${prefix}c 1`]);
      } finally {
        mirror.kill('SIGKILL');
        source!.close();
        target!.close();
      }
    },
  );

  it.runIf(isLong).each(['perf', 'datascale'])(
    'check %s passes',
    async (what) => {
      const run = promisify(execFile)(ETCDCTL_NEWEST!, [`--endpoints=${ours}`, 'check', what]);
      const { stdout } = await run;
      // What went before is a progress bar.
      const verdict = stdout.slice(stdout.lastIndexOf('\r') + 1).replace(/^.*?(?=PASS|FAIL)/, '');
      console.log(verdict);
      expect(verdict).toMatch(/^PASS/m);
      expect(verdict).not.toContain('FAIL');
    },
    200_000,
  );
});
