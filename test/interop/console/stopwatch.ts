import type { Page } from 'playwright-core';
import type { Member } from '../../support/cluster.ts';
import { cpuSeconds } from '../../support/process-figures.ts';

export interface Stopwatch {
  /** One of Chromium's figures for the page. */
  metric(name: string): Promise<number>;
  /** Prints the time that an action takes, and the CPU time of the page's thread and the member. */
  measure(what: string, action: () => Promise<unknown>, note?: () => string): Promise<void>;
}

export async function stopwatchOf(page: Page, member: Member): Promise<Stopwatch> {
  const devtools = await page.context().newCDPSession(page);
  await devtools.send('Performance.enable', { timeDomain: 'threadTicks' });
  const metric = async (name: string): Promise<number> =>
    (await devtools.send('Performance.getMetrics')).metrics.find((one) => one.name === name)!.value;
  const seconds = async () => [await metric('ThreadTime'), cpuSeconds(member.pid)];
  return {
    metric,
    async measure(what, action, note = () => '') {
      const [before, startedAt] = [await seconds(), performance.now()];
      await action();
      const ms = Math.round(performance.now() - startedAt);
      const [own, served] = (await seconds()).map((one, at) =>
        Math.round(1000 * (one - before[at]!)),
      );
      console.log(
        `${what}: ${ms} ms, CPU ${own} ms in the page, ${served} ms in the member${note()}`,
      );
    },
  };
}
