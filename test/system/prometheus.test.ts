// @module-tag release

import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { testsWithFile } from '../interop/consul/servers.ts';
import { MAIN } from '../support/cluster.ts';
import {
  DASHBOARD_QUERIES,
  RULE_TESTS_FILE,
  RULES,
  RULES_FILE,
} from '../support/monitoring-files.ts';
import { freePort, freePortRange } from '../support/ports.ts';
import { memberEnvironment, spawnTied } from '../support/processes.ts';
import { Redis } from '../support/redis.ts';
import { TOOLS } from '../support/tools.ts';
import { until } from '../support/until.ts';

const program = (name: string) => join(TOOLS, 'prometheus/usr/bin', name);
const isInstalled = testsWithFile(program('promtool'));

function start(command: string, args: string[]) {
  const child = spawnTied(command, args, { stdio: 'ignore', env: memberEnvironment() });
  const ended = once(child, 'close');
  onTestFinished(async () => {
    child.kill('SIGTERM');
    await ended;
  });
}

it.runIf(isInstalled)('promtool accepts the alert rules, and they pass their tests', () => {
  for (const args of [
    ['check', 'rules', '--lint-fatal', RULES_FILE],
    ['test', 'rules', RULE_TESTS_FILE],
  ]) {
    const { status, stdout, stderr } = spawnSync(program('promtool'), args, { encoding: 'utf8' });
    expect(status, stdout + stderr).toBe(0);
  }
});

it.runIf(isInstalled)('every query works on a Prometheus that scrapes the demo', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'lockstep-test-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const [base, port] = [await freePortRange(18), await freePort()];
  start(process.execPath, [
    MAIN,
    'demo',
    '--base-port',
    `${base}`,
    '--dir',
    join(directory, 'demo'),
  ]);
  const targets = [0, 1, 2].map((i) => `127.0.0.1:${base + 5 * i + 4}`);
  const configuration = {
    global: { scrape_interval: '2s', evaluation_interval: '2s' },
    rule_files: [RULES_FILE],
    scrape_configs: [{ job_name: 'demo', static_configs: [{ targets }] }],
  };
  writeFileSync(join(directory, 'prometheus.yaml'), JSON.stringify(configuration));
  start(program('prometheus'), [
    `--config.file=${join(directory, 'prometheus.yaml')}`,
    `--storage.tsdb.path=${join(directory, 'data')}`,
    `--web.listen-address=127.0.0.1:${port}`,
  ]);
  const ask = async (path: string) =>
    (await fetch(`http://127.0.0.1:${port}/api/v1/${path}`)).json();
  const values = async (expr: string): Promise<number[]> => {
    const query = expr.replaceAll('$job', 'demo').replaceAll('$__rate_interval', '2m');
    const { status, error, data } = await ask(`query?${new URLSearchParams({ query })}`);
    expect(status, `${query}: ${error}`).toBe('success');
    return data.result.map(({ value }) => Number(value[1])).filter(Number.isFinite);
  };
  await until(
    async () => (await values('sum(lockstep_has_quorum)').catch(() => []))[0] === 3,
    90_000,
  );

  // One of everything that the panels show: grants, a fenced write, a snapshot and an alarm.
  const redis = await Redis.open(base + 3);
  onTestFinished(() => redis.close());
  const token = await redis.call('LOCK', 'ACQUIRE', 'job', 'a', 'PX', 60_000);
  await redis.call('LOCK', 'RELEASE', 'job', 'a');
  expect(String(await redis.call('GUARD', 'job', Number(token), 'SET', 'k', 'v'))).toMatch(
    /FENCED/,
  );
  await (await fetch(`http://${targets[0]}/snapshot`)).arrayBuffer();
  await redis.call('SET', 'large', 'x'.repeat(90_000));
  await fetch(`http://${targets[0]}/options`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ name: 'quota-backend-bytes', value: 105_000 }),
  });

  const empty = async () => {
    const results = await Promise.all(DASHBOARD_QUERIES.map(values));
    return DASHBOARD_QUERIES.filter((_, i) => results[i].length === 0);
  };
  await expect.poll(empty, { timeout: 60_000, interval: 2000 }).toEqual([]);
  const rules = async () => {
    const all = (await ask('rules')).data.groups[0].rules;
    const names = (some) => some.map(({ name }) => name);
    return {
      healthy: names(all.filter(({ health }) => health === 'ok')),
      active: names(all.filter(({ state }) => state !== 'inactive')),
    };
  };
  await expect.poll(rules, { timeout: 60_000, interval: 2000 }).toEqual({
    healthy: RULES.map(({ alert }) => alert),
    active: expect.arrayContaining(['LockstepAlmostFull', 'LockstepFencedWrites']),
  });
  expect(await values('time() - max(lockstep_last_snapshot_timestamp_seconds) < 600')).toHaveLength(
    1,
  );
});
