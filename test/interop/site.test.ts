// @module-tag release
// @module-tag first

// Builds the manual, which fails on a dead link, and reads it in Chromium.
import type { ChildProcess } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { freePort } from '../support/ports.ts';
import { spawnTied } from '../support/processes.ts';
import { ROOT, run } from '../support/tarballs.ts';
import { testsWith } from '../support/tools.ts';
import { until } from '../support/until.ts';
import { launchBrowser } from './console/browser.ts';
import { QUESTIONS } from './site/questions.ts';
import { openSearch } from './site/search-index.ts';

const SITE = join(ROOT, 'site');

describe.runIf(testsWith('chromium'))('the site', () => {
  let server: ChildProcess;
  let browser: Browser;
  let page: Page;
  /** Script errors, missing files and requests to other hosts. */
  const faults: string[] = [];

  async function visit(path: string): Promise<void> {
    await page.goto(path);
    await page.waitForFunction("document.querySelector('#app').__vue_app__ !== undefined");
  }

  beforeAll(async () => {
    await run(ROOT, 'npm', 'run', 'site:build');
    const port = await freePort();
    const baseURL = `http://127.0.0.1:${port}`;
    const serve = ['node_modules/vite/bin/vite.js', 'preview', '--port', String(port)];
    server = spawnTied(process.execPath, serve, {
      cwd: SITE,
      stdio: ['pipe', 'ignore', 'inherit'],
    });
    await until(async () => (await fetch(baseURL).catch(() => undefined))?.ok === true, 90_000);
    browser = await launchBrowser();
    page = await browser.newPage({ baseURL });
    page.setDefaultTimeout(90_000);
    page.on('pageerror', (error) => faults.push(error.message));
    page.on('console', (line) => line.type() === 'error' && faults.push(line.text()));
    page.on('request', (one) => one.url().startsWith(baseURL) || faults.push(one.url()));
  });
  afterEach(() => expect(faults.splice(0)).toEqual([]));
  afterAll(async () => {
    await browser?.close();
    server?.kill();
  });

  it.each([
    ['held up', '/docs/guides/errors-and-retries.html#a-request-was-held-up'],
    ['install', '/docs/install.html#install'],
    ['no longer held', '/docs/operations/troubleshooting.html#why-was-a-lock-lost'],
    ['lost lock', '/docs/operations/troubleshooting.html#why-was-a-lock-lost'],
    ['quickstart', '/docs/getting-started.html#getting-started'],
    ['what machine do I need', '/docs/operations/sizing.html#choose-a-machine'],
  ])('finds "%s" first', async (words, target) => {
    await visit('/');
    await page.getByRole('button', { name: 'Search' }).click();
    await page.locator('#localsearch-input').fill(words);
    const first = page.locator('#localsearch-list a.result').first();
    await expect.poll(() => first.getAttribute('href')).toBe(target);
    await first.click();
    await page.locator(`main #${target.split('#')[1]}`).waitFor();
  });

  it("has the right page among the first three results for 27 of a newcomer's 30 questions", async () => {
    const search = await openSearch(SITE);
    const misses = QUESTIONS.flatMap(([words, ...pages]) => {
      const found = search(words).slice(0, 3);
      return found.some((one) => pages.includes(one)) ? [] : [`${words}: ${found.join(', ')}`];
    });
    expect(QUESTIONS.length - misses.length, misses.join('\n')).toBeGreaterThanOrEqual(27);
  });

  it('leaves the pages for contributors out of the search', async () => {
    const search = await openSearch(SITE);
    const found = ['late request', 'simulator', 'write-ahead log', 'lock'].flatMap(search);
    expect(found).toContain('docs/operations/fault-model');
    expect(found.filter((one) => /internals|decisions|^tools|^test|CONTRIB/.test(one))).toEqual([]);
  });

  it('draws diagrams', async () => {
    await visit('/docs/architecture.html');
    await page.locator('.diagram svg').getByText('durable notice').waitFor();
  });

  it.each([
    ['client', 'withSemaphore', 'Each later holder of a lock has a higher one'],
    ['fencing', 'FencedResource', 'StaleTokenError'],
    ['python', 'def lock(', 'Hold.token', 'aio.Client.lock'],
    ['admin', 'StreamMessage', 'POST /api/unlock'],
  ])('has a reference for %s', async (library, ...texts) => {
    await visit(`/api/${library}.html`);
    for (const text of texts) expect(await page.textContent('main')).toContain(text);
  });

  it('has a side bar and language tabs on a phone', async () => {
    await page.setViewportSize({ width: 375, height: 700 });
    await visit('/');
    await page.getByRole('button', { name: 'Menu' }).click();
    await page.locator('aside').getByText('Build', { exact: true }).click();
    await page.locator('aside').getByText('Take a lock').click();
    const tabs = page.locator('.vp-code-group');
    const shown = () => tabs.locator('pre:visible').allTextContents();
    await expect.poll(shown).toEqual([expect.stringContaining('withLock')]);
    await tabs.getByText('Python', { exact: true }).click();
    await expect.poll(shown).toEqual([expect.stringContaining('import lockstep')]);
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(375);
  });

  it('reports missing pages and anchors, and resources on other hosts', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'lockstep-site-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const links = ['./#here', 'https://other.invalid/', '#gone', 'gone.html'];
    const html = links.map((link) => `<a href="${link}"></a>`).join('');
    writeFileSync(join(folder, 'index.html'), `${html}<img id="here" src="//other.invalid/a">`);
    const { deadLinks } = await import(join(SITE, 'src/dead-links.js'));
    expect(deadLinks(folder)).toEqual([
      'index.html links to /index.html#gone, which does not exist',
      'index.html links to /gone.html, which does not exist',
      'index.html loads http://other.invalid/a',
    ]);
  });

  it('passes its type check', () => run(ROOT, 'node_modules/.bin/tsc', '-p', SITE));
});
