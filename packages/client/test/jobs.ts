// A job's keys, as an outage or an operator leaves them, and as the cluster records its runs.
import { expect } from 'vitest';
import { KV } from '../../adapter-etcd/src/wire/api.ts';
import { type JobControl, jobControlFields } from '../../controller/src/formats/job-control.ts';
import type { Attempt } from '../../controller/src/formats/job-history.ts';
import { b, type useMember } from './harness.ts';

const HOUR = 3_600_000;
export const DAY = 86_400_000;

/** A daily schedule whose last due time was 11 to 12 hours ago, so that none comes in a test. */
export const LAST = Math.floor((Date.now() - 11 * HOUR) / HOUR) * HOUR;
export const DAILY = { cron: `0 ${new Date(LAST).getUTCHours()} * * *`, timeZone: 'UTC' };

export function jobKeys(member: ReturnType<typeof useMember>, name: () => string) {
  async function history(): Promise<Attempt[]> {
    const [key, rangeEnd] = [b(`${name()}.job/history/`), b(`${name()}.job/history0`)];
    const { kvs } = await member.server.call(KV.range, { key, rangeEnd });
    return kvs.flatMap(({ value }) => JSON.parse(`${value}`).attempts);
  }
  return {
    history,
    /** The job has missed its last `days` times. */
    miss(days = 1) {
      const after = LAST - days * DAY;
      const record = { schedule: `${DAILY.cron} UTC`, after, next: after + DAY };
      return member.put(`${name()}.job/record`, JSON.stringify(record));
    },
    ask(control: Partial<JobControl>) {
      const fields = jobControlFields({ requests: [], ...control });
      return member.put(`${name()}.job/control`, JSON.stringify(fields));
    },
    recorded: (...attempts: Partial<Attempt>[]) => expect.poll(history).toMatchObject(attempts),
  };
}
