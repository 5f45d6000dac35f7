import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { startSecureCluster } from '../../support/secure-cluster.ts';
import { measure, type Run } from './sample.ts';
import { restart, startClients } from './stage.ts';

/** This heap gives the lowest limit for data of a member in a container of 512 MiB: 77 MiB. */
const NODE_OPTIONS = '--max-old-space-size=233 --max-semi-space-size=8 --v8-pool-size=1';
/** Eight minutes of an hour: history has then been compacted under the quiet clients. */
const RESTART_AT = 8 / 60;
const RESTART_PAUSE_MS = 10_000;
const REFUSAL = /space exceeded|-125\b|OOM|store is full/;

/** Stops at the first refused write. `save` is called after each sample. */
export async function soak(minutes: number, main: string, save: (run: Run) => void): Promise<Run> {
  const run: Run = { minutes, samples: [], faults: [], excused: 0, isComplete: false };
  const backups = mkdtempSync(join(tmpdir(), 'lockstep-soak-'));
  const stage = await startSecureCluster({ NODE_OPTIONS, LOCKSTEP_BACKUP_TO: backups }, main);
  const clients = startClients(stage);
  setTimeout(clients.kill, (minutes + 3) * 60_000).unref();
  let startMs = performance.now();
  let restarts: 'due' | 'running' | 'over' = 'due';
  const now = (): number => (performance.now() - startMs) / 60_000;
  function fault(what: unknown): void {
    if (run.faults.length < 100) run.faults.push(`minute ${now().toFixed(1)}: ${what}`);
  }
  async function restartAll(): Promise<void> {
    restarts = 'running';
    for (const member of stage.cluster.members) {
      await restart(stage, member).catch(fault);
      await sleep(RESTART_PAUSE_MS);
    }
    restarts = 'over';
  }
  const are = (phase: typeof restarts): boolean => restarts === phase;
  try {
    for await (const report of clients.reports) {
      if (report.kind === 'load') {
        if (are('running')) continue;
        run.samples.push({ minute: now(), ...report, ...(await measure(stage.cluster, backups)) });
        save(run);
        if (now() >= minutes - 1 / 12) clients.end();
        else if (are('due') && now() >= minutes * RESTART_AT) void restartAll();
      } else if (report.kind === 'ready') startMs = performance.now();
      else if (report.kind === 'done') run.isComplete = are('over');
      else if (REFUSAL.test(report.text)) throw new Error(`a write was refused: ${report.text}`);
      else if (report.kind === 'noticed' || !are('running')) fault(report.text);
      else run.excused++;
    }
  } catch (error) {
    run.faults.push(`stopped in minute ${now().toFixed(1)}: ${error}`);
  }
  clients.kill();
  save(run);
  await stage.stop();
  if (run.faults.length > 0) for (const { output } of stage.cluster.members) console.log(output);
  rmSync(backups, { recursive: true, force: true });
  return run;
}
