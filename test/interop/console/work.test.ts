// @module-tag release

import { once } from 'node:events';
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { testsWith } from '../../support/tools.ts';
import { NIGHTLY, NIGHTLY_ERROR, putExampleJobs } from './example-work.ts';
import { expectFocus, expectText, Operator, PATIENCE } from './operator.ts';
import { clientOf, RARELY, takeShift } from './shift.ts';
import { plainSite } from './site.ts';

describe.runIf(testsWith('chromium'))('jobs and groups in the console', () => {
  const operator = new Operator(() => plainSite(1));
  const { act, api, button, details, dialog, row, visit } = operator;
  const attempt = () => details().getByLabel('Attempt', { exact: true });
  const filter = (name: RegExp) => operator.page.getByLabel('State').getByRole('button', { name });
  const names = () => operator.page.locator('.jobs .scroller .name .clipped:first-child');
  beforeAll(() => operator.enter());

  it('lets an operator explain a failure, rerun, pause, stop and drain', () => takeShift(operator));

  it('tells the states apart, and filters by them', async () => {
    await putExampleJobs(operator.member);
    const client = await clientOf(operator);
    const options = { ...RARELY, backoff: 600_000 };
    void client.schedule('flaky', options, () => Promise.reject(new Error('no route')));
    void client.schedule('busy', options, ({ signal }) => once(signal, 'abort'));
    await visit('jobs');
    for (const name of ['flaky', 'busy']) {
      await expectText(row(name), 'waiting');
      await api('job', { action: 'run', name });
    }
    await expectText(row('flaky'), /retrying\s+attempt 1: .*no route/);
    await expectText(row('busy'), /running\s+for /);
    for (const [state, name] of Object.entries({
      overdue: 'cache:warm',
      ahead: 'ledger:close',
      retrying: 'flaky',
      running: 'busy',
      'last run failed': NIGHTLY,
    })) {
      await filter(new RegExp(`^${state} 1$`)).click();
      await expectText(names(), new RegExp(`^${name}$`));
    }
    await visit('jobs?name=flaky');
    await expectText(details(), /has failed 1 of 5 times.*Attempt 1 ended on .*no route/s);
    await api('job', { action: 'stop', name: 'busy' });
  });

  it('writes a time with its zone, and with the year of another year, also in a banner', async () => {
    await visit('jobs?q=ledger');
    await expectText(row('ledger:close').locator('.next'), '2 Jan 2099 01:00:00 CET');
    await expectText(operator.page.locator('.banner'), /\d \w+ (\d{4} )?\d\d:\d\d:\d\d CES?T/);
    await visit('cluster');
    await expectText(operator.page.getByLabel('Alarms'), 'until 2 Jan 2099 01:00:00 CET');
  });

  it('draws 100 runs, in which the slow and the failed ones have a sign', async () => {
    await visit(`jobs?name=${NIGHTLY}`);
    const bars = details().locator('.run-bar');
    await expect.poll(() => bars.count(), PATIENCE).toBe(100);
    const drawn = await bars.evaluateAll((all) =>
      all.map((bar) => ({
        hasSign: bar.querySelector('svg') !== null,
        height: bar.querySelector('span')!.clientHeight,
      })),
    );
    expect(drawn.flatMap(({ hasSign }, night) => (hasSign ? night : []))).toEqual([40, 62, 81, 99]);
    expect(drawn[40]!.height).toBeGreaterThan(4 * drawn[41]!.height);
    await bars.nth(40).click();
    await expectText(attempt(), /succeeded\s+slow.*took 19m 00s/s);
    await button('Problems 4').click();
    await expectText(details().locator('tbody'), /failed.*failed.*lost.*slow/s);
    await button('All 100').click();
    await expect.poll(() => details().locator('tbody tr').count(), PATIENCE).toBe(100);
  });

  it("reaches a failure's error and output by keyboard, and shows them as text", async () => {
    const { keyboard } = operator.page;
    await visit('jobs');
    await details().waitFor({ state: 'detached' });
    await keyboard.press('/');
    await keyboard.type('invoices');
    await expectText(names(), new RegExp(`^${NIGHTLY}$`));
    for (const key of ['Enter', 'Enter']) await keyboard.press(key);
    await button('Problems 4').waitFor();
    const tabTo = async (name: string) => {
      const isThere = () => button(name).evaluate((one) => one === document.activeElement);
      for (let tabs = 0; tabs < 20 && !(await isThere()); tabs++) await keyboard.press('Tab');
    };
    await tabTo('Problems 4');
    for (const key of ['Enter', 'Tab', 'Tab', 'Tab', 'Enter']) await keyboard.press(key);
    await expectFocus(attempt());
    await expectText(attempt(), NIGHTLY_ERROR);
    await expectText(attempt(), /token 981.*Exit code\s+7.*<b>retrying<\/b> U\+001B\[31m/s);
    expect(await operator.page.locator('main img').count()).toBe(0);
  });

  it.each([940, 360])('keeps every column and action at %i px', async (width) => {
    const { page } = operator;
    await page.setViewportSize({ width, height: 720 });
    onTestFinished(() => page.setViewportSize({ width: 1280, height: 720 }));
    await visit('jobs?q=invoices');
    await expectText(row(NIGHTLY), /every 1 d.*no instance.*failed.*ECONNREFUSED.*CES?T.*CES?T/s);
    const hidden = (all: Element[]) =>
      all.filter((one) => !one.checkVisibility() || one.getBoundingClientRect().right > innerWidth);
    expect(await row(NIGHTLY).locator('[role=gridcell], time').evaluateAll(hidden)).toEqual([]);
    await row(NIGHTLY).click();
    await attempt().waitFor();
    expect(await details().locator('button, td, time').evaluateAll(hidden)).toEqual([]);
  });

  it('runs the times that a restore has skipped, and drops the request', async () => {
    await visit('jobs?name=mail:digest');
    await expectText(details(), 'A restore has skipped the times');
    await act('Run the skipped times…', 'they are missing');
    await expectText(dialog(), /Asked for 3 runs.* CES?T\. No instance is live/s);
    await dialog().getByRole('button', { name: 'Close' }).click();
    await expectText(details().getByLabel('Requests'), /^The runs from .* to /);
    await act('Drop…', 'a mistake');
    await details().getByLabel('Requests').waitFor({ state: 'detached' });
  });

  it("takes a range in the browser's zone, and refuses one that runs backwards", async () => {
    const client = await clientOf(operator);
    const dues: string[] = [];
    void client.schedule('ranged', RARELY, (_, { due }) => dues.push(due.toISOString()));
    const [first, second] = [2020, 2021].map((year) => {
      const month = RARELY.cron.split(' ')[3]!.padStart(2, '0');
      return `${year}-${month}-01T`;
    });
    await visit('jobs?name=ranged');
    await button('Run past times…').click();
    await dialog().getByLabel('To', { exact: true }).fill(`${second}00:30`);
    await expectText(dialog(), 'the earlier one first');
    expect(await button('Run').isDisabled()).toBe(true);
    // In Berlin, half past midnight is before midnight in UTC.
    await dialog().getByLabel('From', { exact: true }).fill(`${first}00:30`);
    await operator.confirmAndWait('it was down');
    await expectText(operator.page.locator('.toast'), 'Asked for 1 run');
    await expect.poll(() => dues, PATIENCE).toEqual([`${first}00:00:00.000Z`]);
  });

  it('resets a job that a wrong clock has put ahead', async () => {
    await visit('jobs?name=ledger:close');
    await act('Reset…', 'the clock is right again');
    await expectText(row('ledger:close'), 'no instance');
  });

  it('shows partitions under their real holder, with the move that waits', async () => {
    const client = await clientOf(operator);
    const thaw = Promise.withResolvers<void>();
    onTestFinished(() => thaw.resolve());
    const options = { partitions: 4, ttl: 120_000 };
    void client.share('orders', { ...options, owner: 'frozen:1' }, async ({ signal }) => {
      await Promise.all([thaw.promise, once(signal, 'abort')]);
    });
    await visit('jobs?show=groups');
    await expectText(row('frozen:1'), /4 of 4/);
    void client.share('orders', { ...options, owner: '<i>new</i>' }, ({ signal }) =>
      once(signal, 'abort'),
    );
    await expectText(row('frozen:1'), /4 of 4\s+2 to move\s+0-3/);
    await expectText(row('<i>new</i>'), /0 of 4\s+2 to come/);
    await row('frozen:1').click();
    const [moving] = (await api('work?only=groups')).groups[0].moves[0].partitions;
    await details().getByLabel('Find a partition').fill(String(moving));
    await expectText(details().locator('output'), 'Held by frozen:1. It is to move to <i>new</i>.');
    thaw.resolve();
    await expectText(row('<i>new</i>'), /2 of 4/);
    await details().getByRole('button', { name: 'Drain…' }).first().click();
    await operator.confirmAndWait('it froze');
    await expectText(row('frozen:1'), /drained\s+0 of 4/);
    await expectText(row('<i>new</i>'), /4 of 4/);
  });

  it('shows a partition that fails everywhere, with the error of its instance', async () => {
    const client = await clientOf(operator);
    void client.share('mail', { partitions: 3, owner: 'only:1', ttl: 120_000 }, ({ signal }, at) =>
      at === 1 ? Promise.reject(new Error('bad <b>row</b>')) : once(signal, 'abort'),
    );
    await visit('jobs?show=groups&name=mail');
    await expectText(row('only:1'), /bad <b>row<\/b>.*1 failing/s);
    await expectText(details(), 'The work on 1 partition fails wherever it is tried: 1.');
    await expectText(details(), 'Nobody holds 1 partition: 1.');
  });

  it('lets a tenant see and change only its own jobs', async () => {
    const { secret } = await api('tenants', { action: 'add', name: 'pay', quotaBytes: 2 ** 20 });
    const client = await clientOf(operator);
    let runs = 0;
    for (const name of ['/pay/sweep', 'foreign']) {
      void client.schedule(name, { ...RARELY, owner: 'shared:1' }, () => runs++);
    }
    await visit('jobs?q=shared');
    await expectText(names(), /^\/pay\/sweep\nforeign$/);
    await button('Log out').click();
    await operator.logIn(secret);
    await button('Log out pay').waitFor();
    await visit('jobs');
    await expectText(names(), /^\/pay\/sweep$/);
    await row('sweep').click();
    await act('Run now…', 'a trial');
    await expect.poll(() => runs, PATIENCE).toBe(1);
    await act('Pause…', 'an audit');
    await expectText(details(), 'By tenant pay: an audit');
    await act('Drain…', 'ours only');
    await expectText(dialog(), "No instance is left for '/pay/sweep'.");
    await dialog().getByRole('button', { name: 'Close', exact: true }).last().click();
    await expectText(details().getByLabel('Instances'), 'drained');
    expect((await api('job?name=foreign')).instances[0].isDrained).toBeUndefined();
    await details().getByRole('link', { name: 'See its drain' }).click();
    // Each of its prefixes has a drain.
    const drain = operator.page.getByRole('listitem').filter({ hasText: 'under /pay/' });
    await drain.getByRole('button').click();
    await operator.confirmAndWait('done');
    await drain.waitFor({ state: 'detached' });
    expect((await api('job?name=/pay/sweep')).instances[0].isDrained).toBeUndefined();
  });
});
