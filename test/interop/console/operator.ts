import type { Browser, Locator, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect } from 'vitest';
import type { Member } from '../../support/cluster.ts';
import { askOnce } from '../../support/redis.ts';
import { launchBrowser } from './browser.ts';
import type { Site } from './site.ts';

export const PATIENCE = { timeout: 90_000, interval: 100 };

export const expectText = (locator: Locator, text: string | RegExp) =>
  expect.poll(async () => (await locator.allInnerTexts()).join('\n'), PATIENCE).toMatch(text);

export const expectFocus = (locator: Locator) =>
  expect.poll(() => locator.evaluate((one) => one === document.activeElement), PATIENCE).toBe(true);

export const callRedis = (at: Member, ...words: (string | number)[]) =>
  askOnce(at.ports.redis, ...words);

/** A browser at one member's console, for the tests of a `describe`. It starts at a follower. */
export class Operator {
  site: Site;
  member: Member;
  browser: Browser;
  page: Page;
  /** Policy violations, script errors and requests to other hosts. They fail the test. */
  readonly faults: string[] = [];

  constructor(start: () => Promise<Site>) {
    beforeAll(async () => {
      this.site = await start();
      const { cluster } = this.site;
      this.member = cluster.members.length > 1 ? await cluster.follower() : cluster.members[0]!;
      this.browser = await launchBrowser();
      this.page = await this.#openPage();
    });
    afterEach(() => expect(this.faults.splice(0)).toEqual([]));
    afterAll(async () => {
      await this.browser?.close();
      await this.site?.stop();
    });
  }

  row = (text: string) => this.page.getByRole('row').filter({ hasText: text });
  button = (name: string) => this.page.getByRole('button', { name, exact: true });
  details = () => this.page.getByRole('region', { name: /details$/ });
  dialog = () => this.page.getByRole('dialog');
  visit = (link: string) => this.page.goto(`${this.site.urlOf(this.member)}#/${link}`);

  logIn = async (token = this.site.token) => {
    await this.page.getByLabel('Admin token').fill(token);
    await this.page.keyboard.press('Enter');
  };

  confirm = async (reason: string) => {
    await this.dialog().getByLabel('Reason').fill(reason);
    await this.page.keyboard.press('Enter');
  };

  confirmAndWait = async (reason: string) => {
    await this.confirm(reason);
    await this.button('Working…').waitFor({ state: 'detached' });
  };

  /** Presses a button, and confirms its dialog. */
  act = async (name: string, reason: string) => {
    await this.button(name).click();
    await this.confirmAndWait(reason);
  };

  /** Opens the console as an administrator. */
  enter = async () => {
    await this.visit('locks');
    await this.logIn();
    await this.page.getByRole('grid').waitFor();
  };

  /** Calls the API as an administrator, past the browser. With a body, it posts. */
  api = async (path: string, body?: object) => {
    const answer = await fetch(`http://127.0.0.1:${this.member.ports.admin}/api/${path}`, {
      method: body ? 'POST' : 'GET',
      headers: { 'content-type': 'application/json', authorization: `Bearer ${this.site.token}` },
      body: JSON.stringify(body),
    });
    const json = await answer.json();
    expect(answer.status, json.error).toBe(200);
    return json;
  };

  async #openPage(): Promise<Page> {
    const page = await this.browser.newPage({
      viewport: { width: 1280, height: 720 },
      reducedMotion: 'reduce',
      timezoneId: 'Europe/Berlin',
      // Chromium cannot be given a CA on its command line.
      ignoreHTTPSErrors: true,
    });
    page.setDefaultTimeout(PATIENCE.timeout);
    const checkHost = (url: string) => {
      const isOwn = new URL(url).host === new URL(this.site.urlOf(this.member)).host;
      if (!isOwn) this.faults.push(`request to ${url}`);
    };
    page.on('request', (request) => checkHost(request.url()));
    page.on('websocket', (socket) => checkHost(socket.url()));
    page.on('pageerror', (error) => this.faults.push(error.stack ?? error.message));
    await page.exposeFunction('reportFault', (text: string) => this.faults.push(text));
    await page.addInitScript(
      "addEventListener('securitypolicyviolation', (event) => reportFault(event.violatedDirective))",
    );
    return page;
  }
}
