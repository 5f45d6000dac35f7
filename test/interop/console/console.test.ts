// @module-tag release
// @module-tag first

import type { Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { lockstep } from '../../../apps/lockstep/test/run-command.ts';
import { Cluster, type Member } from '../../support/cluster.ts';
import { Etcd } from '../../support/etcd.ts';
import { Redis } from '../../support/redis.ts';
import { testsWith } from '../../support/tools.ts';
import { consoleOf } from './browser.ts';
import { Contenders } from './contenders.ts';
import { callRedis, expectFocus, expectText, Operator, PATIENCE } from './operator.ts';
import { SITES } from './site.ts';

describe.runIf(testsWith('chromium')).each(SITES)(
  'the console in Chromium, over %s',
  (_, start) => {
    const operator = new Operator(start);
    const { api, button, confirm, details, dialog, faults, logIn, row, visit } = operator;
    let cluster: Cluster;
    let member: Member;
    let contenders: Contenders;
    let page: Page;

    beforeAll(() => {
      ({ member, page } = operator);
      ({ cluster } = operator.site);
      contenders = new Contenders(member);
    });
    afterAll(() => contenders?.close());

    it('asks for the admin token, then opens on the locks', async () => {
      await page.goto(operator.site.urlOf(member));
      await logIn('a-wrong-token');
      await expectText(page.getByRole('alert'), 'The admin token is wrong.');
      await logIn();
      await expectText(page.getByRole('grid'), 'No lock is held');
    });

    it('runs under a policy that blocks an inline style', async () => {
      await page.evaluate("document.body.setAttribute('style', 'color: red')");
      await expect.poll(() => faults, PATIENCE).toEqual(['style-src-attr']);
      faults.length = 0;
    });

    it.each([
      ['etcd', '/jobs/billing'],
      ['zookeeper', '/jobs/search'],
      ['redis', 'jobs:export'],
    ] as const)('shows a lock of %s with its waiter, and releases it', async (protocol, name) => {
      await contenders.contend(protocol, name, 'first');
      await expectText(row(name), protocol);
      await contenders.contend(protocol, name, 'second');
      await expectText(row(name), '1 waiting');
      const token = await row(name).locator('.token').textContent();

      await row(name).click();
      const waiter = await details().getByLabel('Queue').locator('.mono bdi').textContent();
      await button('Release…').click();
      await expectText(dialog(), waiter);
      expect(await button('Release').isDisabled()).toBe(true);
      await confirm(`${protocol} worker is stuck`);

      await expectText(details().locator('.owner'), waiter);
      await expectText(row(name).locator('.waiters'), /^0$/);
      expect(Number(await row(name).locator('.token').textContent())).toBeGreaterThan(
        Number(token),
      );
      await expectText(details().getByLabel('History'), `${protocol} worker is stuck`);
      await button('Close').click();
    });

    it('mentions a name that two protocols hold, with the command that bridges it', async () => {
      const name = 'lock:jobs/billing';
      await callRedis(member, 'LOCK', 'ACQUIRE', name, 'me', 'EX', 3600);
      await page.reload();
      await expectText(
        page.getByLabel('Unbridged lock'),
        `lockstep bridge add jobs/billing --etcd /jobs/billing --redis ${name}`,
      );
      await callRedis(member, 'LOCK', 'RELEASE', name, 'me');
      await page.reload();
    });

    it('offers the protocol of a bridged lock in the filter', async () => {
      await api('bridges', { action: 'add', name: 'spanning' });
      for (const name of ['spanning', 'native'])
        await callRedis(member, 'LOCK', 'ACQUIRE', name, 'me', 'EX', 3600);
      await visit('locks');
      await expectText(row('native'), 'redis');
      await button('bridge').click();
      await expect.poll(() => row('native').count(), PATIENCE).toBe(0);
      await expectText(row('spanning'), 'bridge');
      await button('All').click();
      await callRedis(member, 'DEL', 'spanning', 'native');
    });

    it('does not release a holder that came after the dialog was opened', async () => {
      await callRedis(member, 'LOCK', 'ACQUIRE', 'moving', 'early', 'EX', 3600);
      await visit('locks?protocol=redis&name=moving');
      await button('Release…').click();
      await callRedis(member, 'LOCK', 'RELEASE', 'moving', 'early');
      const token = await callRedis(member, 'LOCK', 'ACQUIRE', 'moving', 'late', 'EX', 3600);
      await expectText(details().locator('.owner'), 'late');
      await confirm('too late');
      await expectText(dialog().getByRole('alert'), /token/);
      expect(await callRedis(member, 'LOCK', 'TOKEN', 'moving', 'late')).toBe(token);
      await button('Cancel').click();
      await button('Close').click();
    });

    it('shows markup and direction characters as text', async () => {
      const name = '<img src=x onerror=reportFault("markup")>';
      await contenders.contend('redis', name, 'worker\u202e1');
      await expectText(row(name), 'worker\\xe2\\x80\\xae1');
      await row(name).click();
      await expectText(details().getByLabel('History'), 'worker\\xe2\\x80\\xae1');
      await page.reload();
      await expectText(details().getByRole('heading', { level: 2 }), name);
      expect(await page.locator('main img').count()).toBe(0);
      await button('Close').click();
    });

    it('draws holds and waits along a time axis, also once the lock is free', async () => {
      const name = '<i>nightly</i>';
      const lock = (verb: string, ...words: (string | number)[]) =>
        callRedis(member, 'LOCK', verb, name, ...words);
      const lane = (text: string) =>
        details().getByLabel('Holds and waits').getByRole('listitem').filter({ hasText: text });
      await lock('ACQUIRE', '<u>first</u>', 'EX', 3600);
      const second = lock('ACQUIRE', 'second', 'EX', 3600, 'BLOCK', 0);
      await expectText(row(name).locator('.held'), /\ds$/);
      await row(name).click();
      await expectText(lane('second'), 'waits');
      await callRedis(member, 'PEXPIRE', name, 1, 'IFEQ', '<u>first</u>');
      await second;
      await lock('RELEASE', 'second');
      await button('Close').click();

      await page.getByLabel('Name, holder or token').fill(name);
      await button('Past holders').click();
      await expectText(lane('<u>first</u>'), /expired.*×/s);
      await expectText(lane('second'), /released[^×]*waited/);
      const [lost, wait, next] = await Promise.all(
        [
          lane('first').locator('.hold'),
          lane('second').locator('.wait'),
          lane('second').locator('.hold'),
        ].map((bar) => bar.boundingBox()),
      );
      expect(wait.x).toBeGreaterThanOrEqual(lost.x);
      for (const bar of [lost, wait]) expect(bar.x + bar.width).toBeCloseTo(next.x, 0);
      expect(await page.locator('main :is(i, u)').count()).toBe(0);
      await details().getByLabel('Only losses').check();
      await expectText(details().locator('.lane-heading b'), /^<u>first<\/u>$/);
      await details().getByLabel('Up to').fill('2020-01-01T03:12');
      await page.keyboard.press('Enter');
      await expectText(details(), 'no such hold');
      await button('Now').click();
      await lane('first').getByRole('link').click();
      await expectText(details(), /Free\..*released.*expired/s);
      await button('Close').click();
    });

    it('pages back through the holds of a busy lock', async () => {
      for (let turn = 10; turn < 24; turn++) {
        await callRedis(member, 'LOCK', 'ACQUIRE', 'busy', `turn-${turn}`, 'EX', 3600);
        await callRedis(member, 'LOCK', 'RELEASE', 'busy', `turn-${turn}`);
      }
      await visit('locks?past=busy');
      await expectText(details().locator('.lane-heading b'), /^turn-23.*turn-12$/s);
      await button('Earlier').click();
      await expectText(details().locator('.lane-heading b'), /^turn-11\nturn-10$/);
      await button('Close').click();
    });

    it('works by keyboard, and returns the focus', async () => {
      await page.keyboard.press('/');
      await page.keyboard.type('JOBS');
      for (const key of ['Enter', 'ArrowDown', 'Enter']) await page.keyboard.press(key);
      await expectText(details().getByRole('heading', { level: 2 }), '/jobs/search');
      await button('Release…').press('Enter');
      await expectFocus(dialog().getByLabel('Reason'));
      await page.keyboard.press('Escape');
      await expectFocus(button('Release…'));
      await page.keyboard.press('Escape');
      await expectFocus(page.getByRole('grid'));
      expect(page.url()).toMatch(/#\/locks\?q=JOBS$/);
    });

    it('lists the session of a holder, and the events', async () => {
      await row('/jobs/search').click();
      const session = await details().getByRole('link').textContent();
      await details().getByRole('link').click();
      await expectText(page.getByRole('grid', { name: 'leases' }), session);
      await page.getByRole('link', { name: 'Events' }).click();
      await callRedis(member, 'LOCK', 'ACQUIRE', 'brief', 'worker', 'PX', 1);
      await expectText(row('brief'), /expired.*granted/s);
    });

    it('lists an overdue job, and the partitions that nobody holds', async () => {
      const etcd = new Etcd(member.ports.etcd);
      const keys = {
        'report.job/record': '{"schedule":"every 1000 ms","after":0,"next":1000}',
        'orders.group/plan': '{"partitions":3,"shares":{"gone":[0,1,2]}}',
      };
      onTestFinished(async () => {
        for (const key of Object.keys(keys)) await etcd.delete(key);
        etcd.close();
      });
      for (const [key, value] of Object.entries(keys)) await etcd.put(key, value);
      await page.getByRole('link', { name: 'Jobs', exact: true }).click();
      await expectText(row('report'), /every 1 s.*overdue/s);
      await visit('jobs?show=groups');
      await expectText(row('orders'), /no holder.*3 of 3.*0-2/s);
    });

    it('names the host of a holder at another member, and does not warn of its lease', async () => {
      const other = cluster.members.find((one) => one !== member)!;
      const elsewhere = new Contenders(other);
      onTestFinished(() => elsewhere.close());
      await elsewhere.contend('zookeeper', '/who', 'worker-7');
      await visit('locks?q=/who');
      await expectText(row('/who'), 'worker-7 · 127.0.0.1');
      await row('/who').click();
      await expectText(details().locator('.holder-card'), /^worker-7\s+0x/);
      await expectText(details().locator('.lane-heading'), /^worker-7\s+0x/);
      await expectText(
        details().locator('.client-facts'),
        new RegExp(`127.0.0.1:\\d+ via ${other.name}`),
      );
      await expectText(details().locator('.notice'), /^Last renewed \d+s ago/);
    });

    it('lists a client of another member with its name as text, and disconnects it', async () => {
      const other = cluster.members.find((one) => one !== member)!;
      const redis = await Redis.open(other.ports.redis);
      onTestFinished(() => redis.close());
      await redis.call('CLIENT', 'SETNAME', '<b>noisy</b>');
      await page.getByRole('link', { name: 'Clients' }).click();
      await page.getByLabel('Address, user, name or library').fill('NOISY');
      await row('<b>noisy</b>').click();
      await expectText(details(), `via ${other.name}`);
      await button('Disconnect…').click();
      await confirm('it floods');
      await expect.poll(() => redis.closed, PATIENCE).toBe(true);
      await page.getByRole('link', { name: 'Events' }).click();
      await expectText(row('close clients'), 'it floods');
    });

    it('compares two revisions of a key, and rolls back', async () => {
      const etcd = new Etcd(member.ports.etcd);
      const { header } = await etcd.put('/config/pool', '{"size":10,"name":"main"}');
      await etcd.put('/config/pool', '{"size":0,"name":"main"}');
      await page.getByRole('link', { name: 'Keys' }).click();
      await row('/config/').click();
      await row('pool').click();
      await expectText(details().locator('.removed'), /^[\d\s]+−\s+"size": 10,$/);
      await expectText(details().locator('.added'), /^[\d\s]+\+\s+"size": 0,$/);
      await button(`Roll back to ${header?.revision}…`).click();
      await confirm('the pool is empty');
      await expectText(details().locator('pre'), '"size": 10');
      const { kvs } = await etcd.prefix('/config/pool').finally(() => etcd.close());
      expect(Buffer.from(kvs[0]!.value).toString()).toBe('{"size":10,"name":"main"}');
    });

    it('shows who changed a tracked key, and edits it unless it has changed meanwhile', async () => {
      await api('tracked', { protocol: 'redis', prefix: 'site:' });
      const redis = await Redis.open(cluster.members.find((one) => one !== member)!.ports.redis);
      onTestFinished(() => redis.close());
      await redis.call('CLIENT', 'SETNAME', '<u>deploy</u>');
      await redis.call('SET', 'site:banner', '</textarea><img src=x>');
      await visit('keys?protocol=redis&key=site:banner');
      const versions = details().getByLabel('Versions');
      await expectText(
        versions,
        /\d:\d\d.* created by 127.0.0.1:\d+ · .*<u>deploy<\/u>.*<img src=x>/s,
      );

      await button('Edit…').click();
      await dialog().getByLabel('New value').fill('lost');
      await redis.call('SET', 'site:banner', 'one\r\n<i>two</i>');
      await expectText(versions, '<i>two</i>');
      await confirm('too late');
      await expectText(dialog(), 'has changed meanwhile');
      await button('Cancel').click();

      await button('Edit…').click();
      await dialog().getByLabel('New value').fill('one\n<i>three</i>');
      await confirm('<u>typo</u>');
      await expectText(versions, /changed by .*console login.*<u>typo<\/u>.*<i>three<\/i>/s);
      expect(await redis.call('GET', 'site:banner')).toBe('one\r\n<i>three</i>');
      expect(await page.locator('main :is(i, u, img)').count()).toBe(0);
    });

    it('keeps a token of 13 digits within its column, beside the panel', async () => {
      await callRedis(member, 'LOCK', 'ACQUIRE', 'wide', 'worker-'.repeat(9), 'EX', 3600);
      await visit('locks?protocol=redis&name=wide');
      await expectText(row('wide'), 'worker-');
      for (const width of [1920, 1440, 1280]) {
        await page.setViewportSize({ width, height: 720 });
        const overflow = await row('wide')
          .locator('.token')
          .evaluate((cell) => {
            cell.firstChild!.nodeValue = '8888888888888';
            const text = new Range();
            text.selectNodeContents(cell);
            return text.getBoundingClientRect().width - cell.getBoundingClientRect().width;
          });
        expect(overflow).toBeLessThanOrEqual(0);
      }
      await button('Close').click();
    });

    it('shows a tenant only its own locks and quota, and the administrator all tenants', async () => {
      const add = (name: string) => api('tenants', { action: 'add', name, quotaBytes: 2 ** 20 });
      const [{ secret }] = [await add('pay'), await add('search')];
      await callRedis(member, 'LOCK', 'ACQUIRE', 'pay:report', 'worker', 'EX', 3600);
      await page.getByRole('link', { name: 'Tenants' }).click();
      await expectText(row('search'), 'of 1 MiB');

      await button('Log out').click();
      await logIn(secret);
      await button('Log out pay').waitFor();
      await expectText(row('pay'), 'of 1 MiB');
      expect(await row('search').count()).toBe(0);
      await page.getByRole('link', { name: 'Locks', exact: true }).click();
      await row('pay:report').click();
      expect(await row('jobs').count()).toBe(0);
      await expectText(details(), 'Needs an administrator');
      await button('Log out pay').click();
      await logIn();
      await row('jobs:export').waitFor();
    });

    it('plots the requests of a protocol', async () => {
      await visit('cluster');
      const latency = page
        .locator('.legend')
        .last()
        .getByRole('listitem')
        .filter({ hasText: 'redis' });
      const request = () => callRedis(member, 'INCR', 'plotted').then(() => latency.textContent());
      await expect.poll(request, PATIENCE).toMatch(/\d ms$/);
    });

    it('notices that its member is paused, and recovers', async () => {
      await visit('locks');
      member.signal('SIGSTOP');
      await expectText(page.getByRole('alert'), `No connection to ${member.name}`).finally(() =>
        member.signal('SIGCONT'),
      );
      await expectText(page.locator('.status'), 'Live');
    });

    it('recovers when the leader that serves it is killed, and misses nothing', async () => {
      member = await cluster.leader();
      operator.member = member;
      await visit('locks');
      await row('jobs:export').waitFor();
      await member.stop('SIGKILL');
      await expectText(page.getByRole('alert'), `No connection to ${member.name}`);
      const leader = await cluster.leader();
      const link = page.getByRole('link', { name: leader.name, exact: true });
      expect(await link.getAttribute('href')).toBe(`${operator.site.urlOf(leader)}#/locks`);
      await callRedis(leader, 'LOCK', 'ACQUIRE', 'meanwhile', 'worker', 'EX', 3600);
      await callRedis(leader, 'LOCK', 'RELEASE', 'jobs:export', 'second');

      member.start();
      await row('meanwhile').waitFor();
      await row('jobs:export').waitFor({ state: 'detached' });
      await visit('locks?protocol=redis&name=jobs:export');
      await expectText(
        details().getByLabel('Cluster events and gaps'),
        `${leader.name} is the leader`,
      );
      expect(await details().locator('.track .moment').count()).toBeGreaterThan(0);
      await page.getByRole('link', { name: /^Cluster/ }).click();
      await expectText(page.locator('.tiles'), '3 of 3');
      await expectText(page.locator('.tiles dd').first(), (await cluster.leader()).name);
    });

    it('says that the quorum is lost, and what to do', async () => {
      await Promise.all(cluster.members.filter((one) => one !== member).map((one) => one.stop()));
      await expectText(page.getByRole('alert'), 'No quorum.');
      await expectText(page.getByRole('list', { name: 'Alarms' }), /no-quorum.*lockstep /s);
      await page.getByRole('link', { name: 'Locks', exact: true }).click();
      await row('meanwhile').waitFor();
    });
  },
);

describe.runIf(testsWith('chromium'))('a protected member without an admin token', () => {
  const operator = new Operator(async () => {
    const cluster = await Cluster.start(1, ['--redis-password', 'a-password']);
    return { cluster, token: '', urlOf: consoleOf, stop: () => cluster.stop() };
  });

  it('lets the link from `lockstep console` log in once, and shows it to no request', async () => {
    const { page, member, button } = operator;
    const admin = `--admin=127.0.0.1:${member.ports.admin}`;
    const newLink = async () => JSON.parse((await lockstep('console', admin, '--json')).out).link;
    const sent: string[] = [];
    page.on('request', (one) => sent.push(one.url().split('#')[0]!, one.headers().referer ?? ''));
    const link = await newLink();
    await page.goto(link);
    await expectText(page.getByRole('grid'), 'No lock is held');
    expect(page.url()).not.toContain('ticket');
    await button('Log out').click();
    await expectText(page.getByRole('main'), 'lockstep console');
    await page.goto(link);
    await expectText(page.getByRole('alert'), 'The link was used before');
    await page.goto(await newLink());
    await expectText(page.getByRole('grid'), 'No lock is held');
    expect(sent.join()).not.toContain('ticket');
  });
});
