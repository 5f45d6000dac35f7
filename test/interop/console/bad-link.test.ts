// @module-tag release

// What the console says when its link is slow, loses an answer, or is down.
import { beforeAll, describe, expect, it } from 'vitest';
import { testsWith } from '../../support/tools.ts';
import { callRedis, expectText, Operator, PATIENCE } from './operator.ts';
import { type Meddler, type ProxiedSite, proxiedSite } from './proxy.ts';
import { clientOf, RARELY } from './shift.ts';

const loseAnswer: Meddler = (forward, response) =>
  forward().then(() => response.writeHead(504).end());

describe.runIf(testsWith('chromium'))('the console on a bad link', () => {
  const operator = new Operator(proxiedSite);
  const { act, api, button, confirm, details, dialog, visit } = operator;
  const redis = (...words: (string | number)[]) => callRedis(operator.member, ...words);
  const meddle = (meddler: Meddler) => (operator.site as ProxiedSite).meddle(meddler);
  const close = () => dialog().getByRole('button', { name: 'Close' }).click();
  beforeAll(() => operator.enter());

  /** Holds the next change back until the returned function is called. */
  function delay(): () => void {
    const gate = Promise.withResolvers<void>();
    meddle((forward) => gate.promise.then(forward).then((answer) => answer()));
    return gate.resolve;
  }

  async function save(key: string, text: string) {
    await redis('SET', key, 'old');
    await visit(`keys?protocol=redis&key=${key}`);
    await expectText(details().locator('pre'), 'old');
    await button('Edit…').click();
    await dialog().getByLabel('New value').fill(text);
    await confirm('why');
  }

  it('says that a save was made although it was cancelled', async () => {
    const arrive = delay();
    await save('slow', 'new');
    await button('Cancel').click();
    await expectText(dialog(), 'It cannot be taken back.');
    arrive();
    await expectText(dialog(), /too late to cancel\. Saved as revision \d+/);
    expect(await redis('GET', 'slow')).toBe('new');
    await close();
  });

  it('reports a refusal that comes after the dialog was closed', async () => {
    const arrive = delay();
    await save('left', 'new');
    await operator.page.keyboard.press('Escape');
    await close();
    await redis('SET', 'left', 'theirs');
    arrive();
    await expectText(operator.page.locator('.toast'), /^Nothing was changed\..*changed meanwhile/);
  });

  it('finds out that a save without an answer was made', async () => {
    meddle(loseAnswer);
    await save('lost', 'new');
    await expectText(dialog(), /An answer was lost\. The key has your value, as revision \d+/);
    await close();
  });

  it('blames nobody else for an earlier save that arrives late', async () => {
    const late = Promise.withResolvers<() => Promise<unknown>>();
    meddle((forward, response) => {
      late.resolve(forward);
      response.writeHead(504).end();
    });
    await save('twice', 'first');
    await expectText(dialog(), 'Your change may have been made.');
    await dialog().getByLabel('New value').fill('second');
    meddle(async (forward) => {
      await (await late.promise)();
      (await forward())();
    });
    await button('Save').click();
    await expectText(dialog(), 'Your earlier request has saved this value.');
    await button('Keep my text').click();
    await button('Save').click();
    await expectText(dialog(), /Saved as revision/);
    expect(await redis('GET', 'twice')).toBe('second');
    await close();
  });

  it('is not misled when the browser repeats a save by itself', async () => {
    meddle((forward, response) => forward().then(() => response.destroy()));
    await save('reset', 'new');
    await expectText(operator.page.locator('.toast, dialog'), 'The key has your value');
    // Chromium repeats a request only on a connection that it has used before.
    if (await dialog().isVisible()) await close();
  });

  it('finds out that a lock was released', async () => {
    await redis('LOCK', 'ACQUIRE', 'stuck', 'worker', 'EX', 3600);
    await visit('locks?protocol=redis&name=stuck');
    meddle(loseAnswer);
    await act('Release…', 'why');
    await expectText(dialog(), /An answer was lost\. Token \d+ no longer holds stuck/);
    await close();
  });

  it('runs a job once, although the answer is lost and the user asks again', async () => {
    const client = await clientOf(operator);
    let runs = 0;
    void client.schedule('report', RARELY, () => runs++);
    await visit('jobs?name=report');
    const job = () => api('job?name=report');
    for (const [before, name] of ['Run now…', 'Run again…'].entries()) {
      await button(name).waitFor();
      meddle(loseAnswer);
      await act(name, 'why');
      await expectText(dialog(), 'Your change may have been made.');
      await expect.poll(async () => (await job()).history, PATIENCE).toHaveLength(before + 1);
      await button('Run').click();
      await expectText(dialog(), 'was already asked for, so no other is added');
      const { run, requests } = await job();
      expect([runs, run, requests]).toEqual([before + 1, undefined, []]);
      await close();
    }

    meddle(loseAnswer);
    await act('Pause…', 'why');
    await expectText(dialog(), 'An answer was lost. The job is paused.');
    await close();
  });

  it('makes the figures of every page look old when its member is down', async () => {
    const { page, member } = operator;
    const mark = () =>
      page.locator('h1').evaluate((title) => getComputedStyle(title, '::after').content);
    await visit('cluster');
    await expectText(page.getByLabel('Members'), /this member\s+leader/);
    expect(await mark()).toBe('none');
    await member.stop('SIGKILL');
    await expectText(page.locator('.banner'), /You see the state of \d+ \w+ [\d:]+ CES?T/);
    await expectText(page.locator('.tiles'), /Reachable members\s+unknown\s*was 1 of 1/);
    await expectText(page.getByLabel('Members'), /does not answer\s+was leader/);
    for (const link of await page.getByLabel('Pages').getByRole('link').all()) {
      await link.click();
      await expect.poll(mark, PATIENCE).toBe('"last known"');
    }
    member.start();
    await operator.site.cluster.allHealthy();
    await expect.poll(() => page.locator('main.stale').count(), PATIENCE).toBe(0);
  });
});
