// Takes screenshots of every page and state, light and dark, wide and narrow. The README shows
// lock-wide-light.png, converted to lossless WebP. In a built clone:
//
//   node test/interop/console/screenshots.ts [DIRECTORY]
import { join } from 'node:path';
import { Cluster } from '../../support/cluster.ts';
import { pass } from '../../support/until.ts';
import { consoleOf, launchBrowser, PATIENT_MEMBERS } from './browser.ts';
import { CONFIG_KEY, STUCK_LOCK, startExampleLoad } from './example-load.ts';
import { NIGHTLY, putExampleJobs } from './example-work.ts';

const TOKEN = 'the-admin-token-of-the-screenshots';
const SIZES = { narrow: { width: 390, height: 780 }, wide: { width: 1280, height: 720 } };
/** Time for the plots to fill. */
const WARM_UP_MS = 20_000;
const SETTLE_MS = 300;

const directory = process.argv[2] ?? '.results/screenshots';
const cluster = await Cluster.start(3, PATIENT_MEMBERS, {
  env: () => ({ LOCKSTEP_ADMIN_TOKEN: TOKEN }),
});
const browser = await launchBrowser();
let stopLoad = (): void => {};
try {
  const member = await cluster.leader();
  const page = await browser.newPage();
  const visit = (link: string) => page.goto(`${consoleOf(member)}#/${link}`);

  /** Waits for a text, then takes the four pictures. */
  const shoot = async (name: string, text: string): Promise<void> => {
    await page.getByText(text).filter({ visible: true }).first().waitFor();
    for (const [size, viewport] of Object.entries(SIZES)) {
      await page.setViewportSize(viewport);
      for (const colorScheme of ['dark', 'light'] as const) {
        await page.emulateMedia({ colorScheme });
        await pass(SETTLE_MS);
        await page.screenshot({ path: join(directory, `${name}-${size}-${colorScheme}.png`) });
      }
    }
  };

  await visit('locks');
  await shoot('login', 'Admin token');
  await page.getByLabel('Admin token').fill(TOKEN);
  await page.keyboard.press('Enter');
  await page.mouse.move(0, 0);
  await shoot('empty', 'No lock is held');
  stopLoad = await startExampleLoad(member);
  await pass(WARM_UP_MS);
  await shoot('locks', STUCK_LOCK);
  await visit(`locks?protocol=redis&name=${STUCK_LOCK}`);
  await shoot('lock', '3 waiters');
  await page.getByRole('button', { name: 'Release…' }).press('Enter');
  await shoot('release', 'Release this lock?');
  await visit('cluster');
  await shoot('cluster', 'Requests per second');
  await page.setViewportSize(SIZES.narrow);
  await page.locator('.legend').last().scrollIntoViewIfNeeded();
  await shoot('plots', 'Requests per second');
  await visit('keys?q=/config/');
  await shoot('keys', 'checkout/');
  await visit(`keys?key=${CONFIG_KEY}`);
  await shoot('key', 'Roll back to');
  await visit('sessions');
  await shoot('sessions', '1 key');
  await visit('clients');
  await shoot('clients', 'most costly first');
  await page.getByRole('row').nth(1).click();
  await shoot('client', 'Last minute');
  await putExampleJobs(member);
  await visit('jobs');
  await shoot('jobs', NIGHTLY);
  await visit(`jobs?name=${NIGHTLY}`);
  await shoot('job', 'Median');
  await visit('events');
  await shoot('events', 'granted');

  await Promise.all(cluster.members.filter((one) => one !== member).map((one) => one.stop()));
  await visit('cluster');
  await shoot('no-quorum', 'no-quorum');
  await visit('locks');
  await member.stop();
  await shoot('disconnected', 'No connection');
} finally {
  stopLoad();
  await browser.close();
  await cluster.stop();
}
