// Measures the Locks page in Chromium with 100,000 locks and 1,000 lock events a second. In a
// built clone:
//
//   node test/interop/console/responsiveness.ts
import { Cluster } from '../../support/cluster.ts';
import { Redis } from '../../support/redis.ts';
import { pass } from '../../support/until.ts';
import { consoleOf, launchBrowser } from './browser.ts';
import { stopwatchOf } from './stopwatch.ts';

const LOCKS = 100_000;
const EVENTS_PER_SECOND = 1000;
const TICK_MS = 20;
const MEASURED_MS = 10_000;

const nameOf = (index: number): string => `order:${(index * 7919) % 1_000_003}`;
const acquire = (index: number) => ['LOCK', 'ACQUIRE', nameOf(index), `w${index % 97}`, 'EX', 900];
const release = (index: number) => ['LOCK', 'RELEASE', nameOf(index), `w${index % 97}`];

/** Runs in the page: scrolls in every frame, and returns the sorted times between frames. */
const FRAME_TIMES = `new Promise((resolve) => {
  const times = [];
  const frame = (now) => {
    times.push(now);
    document.querySelector('.scroller').scrollTop += 20;
    if (now - times[0] < ${MEASURED_MS}) requestAnimationFrame(frame);
    else resolve(times.slice(1).map((time, i) => time - times[i]).sort((a, b) => a - b));
  };
  requestAnimationFrame(frame);
})`;

const cluster = await Cluster.start(1);
const browser = await launchBrowser();
const redis = await Redis.open(cluster.members[0]!.ports.redis);
let churn: NodeJS.Timeout | undefined;
try {
  for (let first = 0; first < LOCKS; first += 1000) {
    await Promise.all(redis.pipeline(Array.from({ length: 1000 }, (_, i) => acquire(first + i))));
  }
  const page = await browser.newPage({ viewport: { width: 1280, height: 720 } });
  const stopwatch = await stopwatchOf(page, cluster.members[0]!);
  let replaced = 0;
  const measure = (what: string, action: () => Promise<unknown>): Promise<void> => {
    const before = replaced;
    return stopwatch.measure(what, action, () => `, ${2 * (replaced - before)} events`);
  };
  const painted = () =>
    page.evaluate('new Promise((done) => requestAnimationFrame(() => setTimeout(done)))');

  await measure('load', async () => {
    await page.goto(consoleOf(cluster.members[0]!));
    await page.getByText('100,000 held').waitFor();
  });
  const churnStart = performance.now();
  churn = setInterval(() => {
    const due = (((performance.now() - churnStart) / 1000) * EVENTS_PER_SECOND) / 2;
    for (; replaced < due; replaced++) {
      for (const reply of redis.pipeline([release(replaced), acquire(LOCKS + replaced)])) {
        reply.catch(() => {});
      }
    }
  }, TICK_MS);
  await pass(2000);
  await measure('watch', () => pass(MEASURED_MS));
  await measure('scroll', async () => {
    const times = await page.evaluate<number[]>(FRAME_TIMES);
    console.log(`${times.length} frames`);
    const at = (share: number) => times[Math.ceil(times.length * share) - 1]!.toFixed(0);
    console.log(`time between frames: median ${at(0.5)} ms, p99 ${at(0.99)} ms, worst ${at(1)} ms`);
  });
  const search = page.getByRole('searchbox');
  await search.focus();
  await measure('type a character', () => page.keyboard.press('7').then(painted));
  await search.clear();
  await measure('sort', () => page.evaluate("location.hash = '#/locks?sort=token'").then(painted));
  await page.getByRole('link', { name: 'Events' }).click();
  await measure('watch events', () => pass(MEASURED_MS));
  await page.requestGC();
  console.log(`heap: ${Math.round((await stopwatch.metric('JSHeapUsedSize')) / 1e6)} MB`);
} finally {
  clearInterval(churn);
  redis.close();
  await browser.close();
  await cluster.stop();
}
