// Measures the Jobs page in Chromium with 10,000 jobs and a group of 65,536 partitions. Their keys
// are written directly, so that no instance takes processor time. In a built clone:
//
//   node test/interop/console/many-jobs.ts
import { LEASE } from '../../../packages/adapter-etcd/src/wire/api.ts';
import { Cluster } from '../../support/cluster.ts';
import { Etcd } from '../../support/etcd.ts';
import { pass } from '../../support/until.ts';
import { consoleOf, launchBrowser, PATIENT_MEMBERS } from './browser.ts';
import { stopwatchOf } from './stopwatch.ts';

const JOBS = 10_000;
const PARTITIONS = 65_536;
const INSTANCES = 8;
const PUTS_PER_TXN = 128;
const DAY_MS = 86_400_000;

const cluster = await Cluster.start(1, PATIENT_MEMBERS);
const member = cluster.members[0]!;
const browser = await launchBrowser();
const etcd = new Etcd(member.ports.etcd);

type Key = [key: string, value: object | string, lease?: bigint];

async function store(keys: readonly Key[]): Promise<void> {
  for (let first = 0; first < keys.length; first += PUTS_PER_TXN) {
    const success = keys.slice(first, first + PUTS_PER_TXN).map(([key, value, lease = 0n]) => {
      const text = typeof value === 'string' ? value : JSON.stringify(value);
      const flags = { prevKv: false, ignoreValue: false, ignoreLease: false };
      return { requestPut: { key: Buffer.from(key), value: Buffer.from(text), lease, ...flags } };
    });
    await etcd.txn({ success });
  }
}

try {
  const { ID: lease } = await etcd.call(LEASE.grant, { TTL: 3600 });
  const keys: Key[] = [];
  const due = Date.now() - (Date.now() % DAY_MS);
  const last = { due, attempt: 1, failures: 0, owner: 'web-1:412', token: 7, endedAt: due + 900 };
  const record = {
    schedule: `every ${DAY_MS} ms`,
    after: due,
    next: due + DAY_MS,
    reading: due + DAY_MS,
  };
  for (let job = 0; job < JOBS; job++) {
    const outcome = job % 100 === 0 ? 'failed' : 'succeeded';
    keys.push([`job-${job}.job/record`, { ...record, last: { ...last, outcome } }]);
    keys.push([`job-${job}.job/instances/a`, { every: DAY_MS, owner: last.owner }, lease]);
  }
  await store(keys.splice(0));

  const page = await browser.newPage({ viewport: { width: 1280, height: 720 } });
  page.setDefaultTimeout(300_000);
  const { measure } = await stopwatchOf(page, member);
  const step = (what: string, action: () => Promise<unknown>, text: string) =>
    measure(what, () => action().then(() => page.getByText(text).first().waitFor()));
  const press = (name: string) => () => page.getByText(name, { exact: true }).first().click();
  await page.goto(`${consoleOf(member)}#/locks`);
  await page.getByText('No lock is held').waitFor();
  await measure('do nothing', () => pass(10_000));
  await step('list the jobs', press('Jobs'), 'all 10,000');
  await step('filter', press('last run failed 100'), 'job-1100');
  await step('open a job', press('job-100'), '1 instance');
  await step('search', () => page.getByRole('searchbox').fill('job-9900'), 'last run failed 1');
  await page.getByRole('searchbox').fill('');
  await press('Drains')();

  // Interleaved shares have the most ranges.
  const all = Array.from({ length: PARTITIONS }, (_, partition) => partition);
  const shares = Object.groupBy(all, (partition) => `i${partition % INSTANCES}`);
  keys.push(['orders.group/plan', { partitions: PARTITIONS, shares }]);
  for (const [id, share] of Object.entries(shares)) {
    keys.push([`orders.group/instances/${id}`, { partitions: PARTITIONS, owner: id }, lease]);
    for (const one of share!)
      keys.push([`orders.partition/${one}/${lease.toString(16)}`, id, lease]);
  }
  await store(keys);
  await step('list the holders', press('Groups'), '8,192 of 65,536');
  await step('open the group', press('orders'), 'Find a partition');
  await step('find a partition', () => page.getByLabel('Find a').fill('65535'), 'Held by i7');
} finally {
  etcd.close();
  await browser.close();
  await cluster.stop();
}
