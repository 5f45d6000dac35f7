// One shift on call, done in the console alone.
import { once } from 'node:events';
import { expect, onTestFinished } from 'vitest';
import { type Client, connect } from '../../../packages/client/src/index.ts';
import { expectText, type Operator, PATIENCE } from './operator.ts';

/** Its next time is months away, whenever the test runs. */
export const RARELY = {
  cron: `0 0 1 ${1 + ((new Date().getUTCMonth() + 6) % 12)} *`,
  timeZone: 'UTC',
  ttl: 120_000,
};

/** It is closed after the test. */
export async function clientOf({ member }: Operator): Promise<Client> {
  const client = await connect({ endpoints: [`127.0.0.1:${member.ports.etcd}`], grace: 0 });
  onTestFinished(() => client.close());
  return client;
}

export async function takeShift(operator: Operator): Promise<void> {
  const { act, api, button, details, page, row, visit } = operator;
  const client = await clientOf(operator);
  const runs: { owner: string; due: number }[] = [];
  let work = (_: AbortSignal): unknown => Promise.reject(new Error('the disk is <b>full</b>'));
  for (const owner of ['web-1:412', 'web-2:87']) {
    void client.schedule('report', { ...RARELY, owner, attempts: 1 }, ({ signal }, { due }) => {
      runs.push({ owner, due: due.getTime() });
      return work(signal);
    });
  }
  const instances = async () => (await api('work?only=jobs')).jobs.flatMap((one) => one.instances);
  await expect.poll(instances, PATIENCE).toHaveLength(2);
  await api('job', { action: 'run', name: 'report' });
  const attempt = details().getByLabel('Attempt', { exact: true });

  // From the alarm, find the cause of a failure, and run that time again.
  await page.getByRole('link', { name: 'See the jobs' }).click();
  await page.getByRole('button', { name: 'last run failed 1' }).click();
  await row('report').click();
  await expectText(details(), /has failed\. Attempt 1 ended on web-\d:\d+ at \d+ \w+ [\d:]+ CES?T/);
  await expectText(attempt, 'the disk is <b>full</b>');
  work = () => {};
  await act('Run again…', 'the disk is mended');
  await expectText(attempt, 'succeeded');
  expect(runs[1]!.due).toBe(runs[0]!.due);
  // The page moves up when the alarm goes, and a click at that moment misses.
  await page.getByRole('link', { name: 'See the jobs' }).waitFor({ state: 'detached' });
  await page.getByRole('button', { name: /^all/ }).click();

  await act('Pause…', 'moving the <i>database</i>');
  await expectText(row('report'), /paused\s+moving the <i>database<\/i>/);

  // Stop a run that hangs.
  const stopped = Promise.withResolvers();
  work = (signal) => once(signal, 'abort').then(stopped.resolve);
  await act('Run now…', 'a trial');
  await expectText(details(), 'It has been running for');
  await act('Stop the run…', 'it hangs');
  await stopped.promise;
  await expectText(attempt, 'An operator stopped the run.');
  await act('Resume…', 'it has moved');
  await expectText(row('report'), 'waiting');

  // Drain a host, and let it back.
  work = () => {};
  const first = details()
    .getByLabel('Instances')
    .getByRole('listitem')
    .filter({ hasText: 'web-1' });
  await first.getByRole('button').click();
  await button('Its host').click();
  await operator.confirmAndWait('a new kernel');
  await expectText(first, 'drained');
  for (const count of [4, 5]) {
    await act('Run now…', 'another trial');
    await expectText(details().getByRole('button', { name: /^All/ }), `All ${count}`);
  }
  await expect.poll(() => runs.length, PATIENCE).toBe(5);
  expect(runs.slice(3).map(({ owner }) => owner)).toEqual(['web-2:87', 'web-2:87']);
  await first.getByRole('link').click();
  await expectText(page.getByLabel('Drains'), /^web-1 .*drained.*a new kernel/s);
  await act('Let back…', 'it is back');
  await expectText(page.getByRole('main'), 'Nothing is drained');

  await visit('events');
  for (const reason of ['is mended', '<i>database</i>', 'it hangs', 'a new kernel']) {
    await page.getByRole('searchbox').fill(reason);
    await expectText(row(reason), 'audit');
  }
  expect(await page.locator('main i').count()).toBe(0);
}
