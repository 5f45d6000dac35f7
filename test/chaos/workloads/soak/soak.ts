// The soak: constant load with mutual TLS and a backup. docs/internals/ageing.md has the method.
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { startClients } from '../../../interop/soak/clients.ts';
import { FaultyCluster } from '../../../support/faulty-cluster.ts';
import { startSecureCluster } from '../../../support/secure-cluster.ts';
import { pass } from '../../../support/until.ts';
import { mainOf, type Supervisor } from '../../supervisor.ts';
import { plot } from './plot.ts';
import { measure, type Run } from './sample.ts';
import { boundsOf } from './verdict.ts';

/** This heap gives the lowest limit for data of a member in a container of 512 MiB: 77 MiB. */
const NODE_OPTIONS = '--max-old-space-size=233 --max-semi-space-size=8 --v8-pool-size=1';
/** Eight minutes of an hour: history has then been compacted under the quiet clients. */
const RESTART_AT = 8 / 60;
const REFUSAL = /space exceeded|-125\b|OOM|store is full/;

/** Stops at the first refused write. */
export async function soak(supervisor: Supervisor): Promise<void> {
  const { plan, directory, cleanUp, strikes } = supervisor;
  const run: Run = { minutes: plan.size, samples: [] };
  const backups = cleanUp.use(mkdtempDisposableSync(join(tmpdir(), 'lockstep-soak-'))).path;
  const env = { NODE_OPTIONS, LOCKSTEP_BACKUP_TO: backups };
  const secure = await startSecureCluster(env, mainOf(plan.server));
  const nodes = supervisor.adopt(new FaultyCluster(secure.cluster, { remove: secure.stop }));
  const clients = cleanUp.adopt(startClients(secure), ({ kill }) => void kill());
  setTimeout(clients.kill, (run.minutes + 10) * 60_000).unref();
  // The clients' errors are excused until they have had time to connect again.
  supervisor.restarting = (_, restart) => restart().then(() => pass(strikes[0]!.ms));

  let startMs = performance.now();
  const now = (): number => (performance.now() - startMs) / 60_000;
  let restarts: Promise<unknown> | undefined;
  let [isRestarting, isComplete, excused] = [false, false, 0];
  for await (const report of clients.reports) {
    if (report.kind === 'load') {
      if (isRestarting) continue;
      run.samples.push({ minute: now(), ...report, ...(await measure(secure.cluster, backups)) });
      writeFileSync(join(directory, 'soak.json'), JSON.stringify(run));
      if (restarts !== undefined && now() >= run.minutes - 1 / 12) clients.end();
      if (restarts !== undefined || now() < run.minutes * RESTART_AT) continue;
      isRestarting = true;
      restarts = supervisor
        .strike(nodes, { ...strikes[0]!, ms: 0 })
        .catch((error) => supervisor.violated(String(error)))
        .finally(() => (isRestarting = false));
    } else if (report.kind === 'ready') startMs = performance.now();
    else if (report.kind === 'done') isComplete = true;
    else if (REFUSAL.test(report.text)) throw new Error(`a write was refused: ${report.text}`);
    else if (report.kind === 'error' && isRestarting) excused++;
    else if (supervisor.violations.length < 100) supervisor.violated(report.text);
  }
  await restarts;
  if (!isComplete) supervisor.violated('the clients have not run to their end');

  writeFileSync(join(directory, 'soak.svg'), plot(run));
  const { holds, connections, medianMs, p99Ms } = run.samples.at(-1)!;
  supervisor.log(`${holds} holds, ${connections} connections, ${excused} errors in the restarts`);
  supervisor.log(`an acquire with its release at the end: median ${medianMs} ms, p99 ${p99Ms} ms`);
  for (const { name, measured, bound } of boundsOf(run)) {
    const line = `${name}: ${Math.round(measured)}, and at most ${Math.round(bound)} is allowed`;
    supervisor[measured <= bound ? 'log' : 'violated'](line);
  }
}
