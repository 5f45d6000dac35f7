import { setTimeout as sleep } from 'node:timers/promises';
import type { WorkSource } from '@lockstep/admin';
import {
  folderOf,
  type JobRecord,
  jobControlFields,
  jobControlOf,
  jobRecordOf,
  NO_CONTROL,
  PART,
} from '@lockstep/controller';
import { utf8Bytes } from '@lockstep/model';
import { keyBytes, submitted } from '@lockstep/replica';

const WAIT_MS = 10_000;
const POLL_MS = 5;
/** A time that is so near comes by itself, and a request could run it a second time. */
const NEAR_MS = 250;

/**
 * Asks for a run for the job's next time, which uses that time up. Resolves when the run has
 * begun. The test may only just have called `schedule`, so this first waits for the job.
 */
export async function makeDue(source: WorkSource, name: string): Promise<void> {
  const { replica, store } = source;
  const folder = folderOf('job', keyBytes(name));
  const failure = (why: string): Error => new Error(`Cannot make '${name}' due: ${why}`);
  async function until(isReady: (record: JobRecord) => boolean, why: string): Promise<JobRecord> {
    for (let left = WAIT_MS / POLL_MS; left > 0; left--) {
      const stored = source.keys().get(folder + PART.record);
      const record = stored && jobRecordOf(stored.value);
      if (record && isReady(record)) return record;
      await sleep(POLL_MS);
    }
    throw failure(why);
  }

  await until(() => true, 'there is no such job. `lockstep jobs` lists the names');
  const { next: due } = await until(({ run }) => !run, 'its last run has not finished');
  if (due > source.now().wall + NEAR_MS) {
    const key = folder + PART.control;
    const stored = source.keys().get(key);
    const control = { ...(jobControlOf(stored) ?? NO_CONTROL), requests: [{ due }] };
    const value = utf8Bytes(JSON.stringify(jobControlFields(control)));
    const command = store.encode(replica.state, {
      key,
      value,
      ifRevision: undefined,
      keepsLease: false,
    });
    if ('refused' in command) throw failure(command.refused);
    const outcome = await submitted(replica, command);
    if (outcome.kind === 'void') throw failure(outcome.reason);
  }
  await until(({ after }) => after >= due, 'no instance has begun the run');
}
