// Jobs with a past, which no test can wait for. They are written as the controller keeps them.
import { FORMAT } from '../../../packages/controller/src/formats/json.ts';
import type { Member } from '../../support/cluster.ts';
import { Etcd } from '../../support/etcd.ts';

const DAY_MS = 86_400_000;
const DAILY = `every ${DAY_MS} ms`;

export const NIGHTLY = 'billing:invoices';
export const NIGHTLY_ERROR = 'connect ECONNREFUSED 10.0.4.17:5432 <img src=x>';
export const NIGHTLY_OUTPUT = 'loading 48,113 orders\n<b>retrying</b> \u001b[31mdb-1';

/** 100 nights of about four minutes. Night 40 is slow, 62 is lost, and 81 and the last one fail. */
function nights(today: number) {
  return Array.from({ length: 100 }, (_, night) => {
    const due = today - (99 - night) * DAY_MS;
    const run = { due, attempt: 1, owner: `web-${1 + (night % 2)}:412`, token: 900 + night };
    const ended = (outcome: string, seconds: number) => ({
      ...run,
      outcome,
      startedAt: due,
      endedAt: due + 1000 * seconds,
    });
    if (night === 62) return ended('lost', 95);
    if (night !== 81 && night !== 99) {
      return ended('succeeded', night === 40 ? 1140 : 220 + ((night * 37) % 50));
    }
    return { ...ended('failed', 3), error: NIGHTLY_ERROR, exitCode: 7, output: NIGHTLY_OUTPUT };
  });
}

/** No instance runs any of them. */
export async function putExampleJobs(member: Member): Promise<void> {
  const today = Date.now() - (Date.now() % DAY_MS);
  const daily = { schedule: DAILY, after: today, next: today + DAY_MS, reading: today + DAY_MS };
  const attempts = nights(today);
  const keys: Record<string, object> = {
    [`${NIGHTLY}.job/record`]: { ...daily, last: { ...attempts.at(-1), failures: 1 } },
    'cache:warm.job/record': { ...daily, after: today - 2 * DAY_MS, next: today - DAY_MS },
    'ledger:close.job/record': { ...daily, after: Date.UTC(2099, 0), next: Date.UTC(2099, 0, 2) },
    'mail:digest.job/record': { ...daily, gap: { from: today - 2 * DAY_MS, to: today } },
  };
  for (let page = 0; page < 10; page++) {
    keys[`${NIGHTLY}.job/history/${String(page).padStart(12, '0')}`] = {
      format: FORMAT,
      attempts: attempts.slice(10 * page, 10 * page + 10),
    };
  }
  const etcd = new Etcd(member.ports.etcd);
  const puts = Object.entries(keys).map(([key, value]) => etcd.put(key, JSON.stringify(value)));
  await Promise.all(puts).finally(() => etcd.close());
}
