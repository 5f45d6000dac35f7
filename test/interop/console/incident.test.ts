// @module-tag release

// What an operator needs from the console during and after an incident.
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { Etcd } from '../../support/etcd.ts';
import { RawClient } from '../../support/redis.ts';
import { testsWith } from '../../support/tools.ts';
import { Contenders } from './contenders.ts';
import { callRedis, expectFocus, expectText, Operator, PATIENCE } from './operator.ts';
import { SITES } from './site.ts';

describe.runIf(testsWith('chromium')).each(SITES)('an operator, over %s,', (_, start) => {
  const operator = new Operator(start);
  const { api, button, confirm, details, dialog, logIn, row, visit } = operator;
  const redis = (...words: (string | number)[]) => callRedis(operator.member, ...words);
  const search = () => operator.page.getByLabel('Name, holder or token');
  const outlook = () => details().locator('.notice');
  const holders = () => details().locator('.lane-heading b');
  let contenders: Contenders;

  async function hold(name: string, owner: string) {
    await redis('LOCK', 'ACQUIRE', name, owner, 'EX', 3600);
    await redis('LOCK', 'RELEASE', name, owner);
  }

  async function duringOutage(act: () => Promise<unknown>) {
    const { cluster } = operator.site;
    const others = cluster.members.filter((one) => one !== operator.member);
    await Promise.all(others.map((one) => one.stop()));
    await expectText(operator.page.locator('.status'), 'No quorum')
      .then(act)
      .finally(() => {
        for (const one of others) one.start();
        return cluster.allHealthy();
      });
    await expectText(operator.page.locator('.status'), 'Live');
  }

  beforeAll(async () => {
    contenders = new Contenders(operator.member);
    await operator.enter();
  });
  afterAll(() => contenders?.close());

  it('gets the past holders of another name after paging', async () => {
    for (let turn = 10; turn < 24; turn++) await hold('busy', `turn-${turn}`);
    await hold('later', 'its-holder');
    await visit('locks?past=busy');
    await expectText(holders(), /^turn-23/);
    await button('Earlier').press('Enter');
    await expectText(holders(), /^turn-11\nturn-10$/);
    await search().fill('later');
    await button('Past holders').click();
    await expectText(holders(), /^its-holder$/);
  });

  it('keeps the focus after Earlier, and closes the panel from its filters', async () => {
    await visit('locks?past=busy');
    await expectText(holders(), /^turn-23/);
    await button('Earlier').press('Enter');
    await expectText(holders(), /^turn-11/);
    await expectFocus(button('Earlier'));
    for (const filter of ['Only losses', 'Up to']) {
      await visit('locks?past=busy');
      await details().getByLabel(filter).press('Escape');
      await details().waitFor({ state: 'detached' });
    }
  });

  it('follows a bridged lock to its lease', async () => {
    await api('bridges', { action: 'add', name: 'both' });
    await contenders.contend('etcd', 'both', 'worker');
    await visit('locks?protocol=bridge&name=both');
    await expectText(outlook(), /Last renewed/);
    const link = details().locator('.holder-card').getByRole('link');
    const session = await link.textContent();
    await link.click();
    await expectText(row(session), 'etcd');
  });

  it('sees both values of a key that was changed during an edit, and chooses', async () => {
    await redis('SET', 'banner', 'first');
    await visit('keys?protocol=redis&key=banner');
    await button('Edit…').click();
    const [text, theirs] = ['New value', 'Their value'].map((one) => dialog().getByLabel(one));
    await text.fill('mine');
    await dialog().getByLabel('Reason').fill('why');
    await redis('SET', 'banner', 'second');
    await button('Save').press('Enter');
    await expectText(theirs.locator('pre'), 'second');
    await expectFocus(button('Save'));
    expect([await text.inputValue(), await button('Save').isDisabled()]).toEqual(['mine', true]);
    await button('Edit their value').click();
    await expectFocus(dialog());
    expect(await text.inputValue()).toBe('second');

    await text.fill('merged');
    await redis('DEL', 'banner');
    await button('Save').click();
    await expectText(theirs, 'deleted');
    await button('Keep my text').click();
    await button('Save').click();
    await expect.poll(() => redis('GET', 'banner'), PATIENCE).toBe('merged');
  });

  it('rolls back a key that was changed meanwhile, after seeing its new value', async () => {
    const etcd = new Etcd(operator.member.ports.etcd);
    onTestFinished(() => etcd.close());
    const { header } = await etcd.put('pool', 'good');
    await etcd.put('pool', 'bad');
    await operator.page.reload();
    await visit('keys?protocol=etcd&key=pool');
    await button(`Roll back to ${header?.revision}…`).click();
    await etcd.put('pool', 'worse');
    await confirm('why');
    await expectText(dialog().locator('.removed'), 'worse');
    await button('Roll back').click();
    await expectText(details().locator('pre'), 'good');
  });

  it('sees the bytes of a hash, and why a key cannot be edited', async () => {
    const raw = await RawClient.open(operator.member.ports.redis);
    await raw.call('HSET', 'hash', '\xfe', 'a', '\xff', 'b').finally(() => raw.close());
    await redis('SET', 'brief', 'value', 'EX', 3600);
    await operator.page.reload();
    await visit('keys?protocol=redis&key=hash');
    await expectText(details(), /only a preview.*\\xfe.*\\xff/s);
    await visit('keys?protocol=redis&key=brief');
    await expectText(details(), 'would drop its TTL');
    expect(await button('Edit…').isDisabled()).toBe(true);
  });

  it('sees commands in a message as code', async () => {
    const client = await RawClient.open(operator.member.ports.redis);
    await client.call('CLIENT', 'SETNAME', "it's\\x");
    await visit(`clients?q=${encodeURIComponent('it\\x27s\\x5cx')}`);
    await row("it's").click();
    await button('Disconnect…').click();
    client.close();
    await details().waitFor({ state: 'detached' });
    await confirm('why');
    await expectText(dialog().getByRole('alert').locator('code'), /^lockstep clients$/);
    await button('Cancel').click();
  });

  it('is told why a holder has no value in the history', async () => {
    await redis('SET', 'reset:1', 'a-secret', 'NX', 'EX', 3600);
    await visit('locks?protocol=redis&name=reset:1');
    await expectText(details().getByLabel('Timeline'), /value not kept.*may be a secret/s);
    await expectText(details().getByLabel('History'), 'value not kept');
    expect(await details().textContent()).not.toContain('digest');
  });

  it('sees only real renewals, and one duration of a hold, after an outage', async () => {
    await redis('SET', 'dead', 'w', 'NX', 'PX', 600_000);
    await visit('locks?protocol=redis&name=dead');
    await expectText(outlook(), 'becomes free');
    await duringOutage(async () => {});
    // In seconds: the row, the holder's card and the timeline. Each has its own refresh.
    const durations = async () => {
      const texts = [
        row('dead').locator('.held'),
        details().locator('dt:text("Held for") + dd'),
        details().locator('.lanes'),
      ];
      return (await Promise.all(texts.map((one) => one.textContent()))).map((text) => {
        const [, minutes = 0, seconds] = /(?:(\d+)m )?([\d.]+)s$/.exec(text)!;
        return 60 * Number(minutes) + Number(seconds);
      });
    };
    await expectText(outlook(), /^No renewal is recorded/);
    const spread = (all: number[]) => Math.max(...all) - Math.min(...all);
    await expect.poll(() => durations().then(spread), PATIENCE).toBeLessThan(2);
    await redis('PEXPIRE', 'dead', 500_000);
    await expectText(details().locator('.holder-card'), /8m \d\ds$/);
    await expectText(outlook(), /^No renewal is recorded/);
    await redis('PEXPIRE', 'dead', 600_000);
    await expectText(outlook(), /^Last renewed \d+s ago/);

    await redis('DEL', 'dead');
    const lists = details().getByLabel(/^(Holds and waits|History)$/);
    await expectText(lists, /forced.*held ([\dms. ]+s) .*forced.*held \1 /s);
  });

  it('gets the keys once the cluster is back, without a reload', async () => {
    await redis('SET', 'survivor', 'value');
    await visit('locks');
    await duringOutage(async () => {
      await visit('keys?protocol=redis&key=survivor');
      await operator.page.getByRole('treegrid').getByRole('alert').waitFor();
    });
    await row('survivor').waitFor();
    await expectText(details().locator('pre'), 'value');
    await expect
      .poll(() => operator.page.locator('main').getByRole('alert').count(), PATIENCE)
      .toBe(0);
  });

  it("sees a tenant's top bar and a lock's owner at any width", async () => {
    const { page } = operator;
    const name = 'payments-and-invoicing-europe';
    const { secret } = await api('tenants', { action: 'add', name, quotaBytes: 2 ** 20 });
    await redis('LOCK', 'ACQUIRE', `${name}:job`, 'the-owner', 'EX', 3600);
    await visit('locks');
    await page.setViewportSize({ width: 390, height: 720 });
    await expectText(row(':job'), /127\.0\.0\.1.*the-owner/s);
    await button('Log out').click();
    await logIn(secret);
    await row(':job').waitFor();
    for (const width of [390, 740, 901, 1001, 1201]) {
      await page.setViewportSize({ width, height: 720 });
      const overflowing = await page
        .locator('.top-bar, .top-bar :is(a, nav, .tools, button)')
        .evaluateAll((all) =>
          all.filter((one) => one.scrollWidth > one.clientWidth + 1).map((one) => one.className),
        );
      expect(overflowing, `at ${width} px`).toEqual([]);
    }
  });
});
