// @module-tag release

// Whatever a name's bytes are, its displayed text finds the lock, and the offered commands work.
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { KV, LOCK } from '../../../packages/adapter-etcd/src/wire/api.ts';
import { excerpt } from '../../../packages/admin/src/bridges/places.ts';
import { keyBytes, keyText } from '../../../packages/replica/src/index.ts';
import { arbitraryNames } from '../../support/arbitrary-names.ts';
import { SERVER } from '../../support/cluster.ts';
import { Etcd } from '../../support/etcd.ts';
import { freePort } from '../../support/ports.ts';
import { RawClient } from '../../support/redis.ts';
import { testsWith } from '../../support/tools.ts';
import { body, Op, ZooKeeper } from '../../support/zookeeper.ts';
import { PLAIN_HOST } from './browser.ts';
import { expectText, Operator, PATIENCE } from './operator.ts';
import { plainSite } from './site.ts';

const EPHEMERAL_SEQUENTIAL = 3;
/** Byte strings. Two of the seeded ones are long. */
const NAMES = [
  'a\x01b',
  "it's",
  keyBytes('a\u200cb'),
  ' lead',
  'trail ',
  ...arbitraryNames(10, 300),
];

describe.runIf(testsWith('chromium'))('names in the console, on a plain address', () => {
  let consulPort: number;
  const operator = new Operator(async () => {
    consulPort = await freePort();
    const flags = [
      '--listen-consul',
      `127.0.0.1:${consulPort}`,
      '--advertise-admin',
      `${PLAIN_HOST}:7070`,
    ];
    const site = await plainSite(1, flags);
    return { ...site, urlOf: ({ ports }) => `http://${PLAIN_HOST}:${ports.admin}/` };
  });
  const { api, button, details, logIn, visit } = operator;
  const search = () => operator.page.getByLabel('Name, holder or token');
  const rows = () => operator.page.getByRole('rowgroup').getByRole('row');
  const rowOf = (token: number) =>
    rows().filter({ has: operator.page.locator('.token').getByText(`${token}`, { exact: true }) });
  const closers: (() => void)[] = [];
  let etcd: Etcd;
  let redis: RawClient;
  let zookeeper: ZooKeeper;

  async function openZooKeeper() {
    const session = await ZooKeeper.attach(operator.member.ports.zookeeper, 40_000);
    closers.push(() => session.close());
    return session;
  }

  const consul = async (path: string, text = '') =>
    (
      await fetch(`http://127.0.0.1:${consulPort}/v1/${path}`, { method: 'PUT', body: text })
    ).json();
  const percentEncoded = (name: string) =>
    Buffer.from(name, 'latin1').toString('hex').replace(/../g, '%$&');

  /** Each takes a lock whose name is as close to `name` as its protocol allows. */
  const TAKE = {
    async etcd(name: string, who: string) {
      const lease = await etcd.grant(3600);
      const { key } = await etcd.call(LOCK.lock, { name: Buffer.from(name, 'latin1'), lease });
      await etcd.call(KV.put, { key, value: Buffer.from(who), lease });
    },
    async zookeeper(name: string, who: string) {
      const path = `/${Buffer.from(name, 'latin1')
        .toString()
        .replace(/[\p{Cc}\u{10000}-\u{10ffff}\ufffd]/gu, '_')}`;
      await zookeeper.call(Op.create, body.create(path, ''));
      await zookeeper.call(Op.create, body.create(`${path}/lock-`, who, EPHEMERAL_SEQUENTIAL));
    },
    redis: (name: string, who: string) => redis.call('LOCK', 'ACQUIRE', name, who, 'EX', 3600),
    async consul(name: string, who: string) {
      const { ID } = await consul('session/create', JSON.stringify({ Name: who, LockDelay: '0s' }));
      // Consul refuses a key with white space at one end.
      expect(await consul(`kv/${percentEncoded(`<${name}>`)}?acquire=${ID}`)).toBe(true);
    },
  };

  async function take(protocol: string, name: string, who: string) {
    await TAKE[protocol](name, who);
    const { locks } = await api('locks');
    return locks.reduce((newest, one) => (one.token > newest.token ? one : newest));
  }

  /** What a copy button puts on the clipboard. */
  async function copied(label: string, within = operator.page.locator('main')) {
    await within.getByRole('button', { name: label }).click();
    await within.getByRole('button', { name: 'Copied' }).waitFor();
    const pasted = operator.page.evaluate(
      () =>
        new Promise<string>((resolve) =>
          addEventListener('paste', (event) => resolve(event.clipboardData.getData('text/plain')), {
            once: true,
          }),
        ),
    );
    await operator.page.evaluate('0');
    await operator.page.keyboard.press('Control+V');
    return pasted;
  }

  async function runInShell(command: string) {
    const env = {
      ...process.env,
      LOCKSTEP_ADMIN: `127.0.0.1:${operator.member.ports.admin}`,
      LOCKSTEP_ADMIN_TOKEN: operator.site.token,
    };
    const script = `lockstep() { '${process.execPath}' '${SERVER}' "$@"; }\n${command}`;
    return (await promisify(execFile)('sh', ['-c', script], { env })).stdout;
  }

  async function releaseAll() {
    for (const { protocol, name, token } of (await api('locks')).locks)
      await api('unlock', { protocol, name, token });
  }

  beforeAll(async () => {
    etcd = new Etcd(operator.member.ports.etcd);
    redis = await RawClient.open(operator.member.ports.redis);
    closers.push(
      () => etcd.close(),
      () => redis.close(),
    );
    zookeeper = await openZooKeeper();
    await visit('locks');
    await logIn();
    await search().waitFor();
  });
  afterAll(() => {
    for (const close of closers) close();
  });

  it.each(Object.keys(TAKE))('finds a holder of %s that is off the screen', async (protocol) => {
    await releaseAll();
    for (let at = 0; at < 40; at++) await TAKE.redis(`!${at}`, 'filler');
    const { token } = await take(protocol, 'zzz', `worker ${protocol}`);
    await search().fill('zzz');
    const who = rowOf(token).locator('.holder .clipped').first();
    await expectText(who, '127.0.0.1');
    const shown = await who.textContent();
    for (const text of [shown, '127.0.0.1']) {
      await visit(`locks?q=${encodeURIComponent(text)}`);
      await operator.page.reload();
      await expect.poll(() => rows().count(), PATIENCE).toBeGreaterThan(0);
      await operator.page.getByRole('grid').press('End');
      await rowOf(token).waitFor();
    }
  });

  it.each(Object.keys(TAKE))('finds any lock of %s, and its past holders', async (protocol) => {
    await releaseAll();
    for (const bytes of NAMES) {
      await visit('locks?sort=token');
      const { token, name } = await take(protocol, bytes, 'worker');
      const shown = await rowOf(token).locator('.name').textContent();
      for (const text of [shown, excerpt(keyBytes(name))]) {
        await search().fill(text);
        await button('Past holders').click();
        await expectText(details().getByLabel('Holds and waits'), `token ${token} `);
        await rowOf(token).waitFor();
      }
      await api('unlock', { protocol, name, token });
    }
  });

  it('copies a name, although the page has no clipboard API', async () => {
    expect(await operator.page.evaluate('isSecureContext')).toBe(false);
    await visit(`locks?protocol=redis&name=${encodeURIComponent('a\tb ')}`);
    expect(await copied('Copy name')).toBe('a\\x09b\\x20');
  });

  it('offers a `bridge add` that works for any name', async () => {
    await releaseAll();
    await visit('locks');
    // A final star would be a pattern, and a bridge's name has a limit.
    for (const name of NAMES.filter((one) => !one.endsWith('*') && one.length < 100)) {
      const first = await take('etcd', name, 'worker');
      await take('redis', name, 'worker');
      await operator.page.reload();
      const command = await copied('Copy command');
      await api('unlock', { protocol: 'etcd', name: first.name, token: first.token });
      await runInShell(command);
      expect((await api('locks')).locks, command).toMatchObject([
        { protocol: 'bridge', name: keyText(name) },
      ]);
      await releaseAll();
      await api('bridges', { action: 'remove', name: keyText(name) });
    }
  });

  it("offers an alarm's `inspect` that works for a long name", async () => {
    await releaseAll();
    const names = arbitraryNames(10, 6000).filter((one) => one.length >= 300);
    const workers = await Promise.all(names.map(() => RawClient.open(operator.member.ports.redis)));
    for (const [at, worker] of workers.entries()) {
      closers.push(() => worker.close());
      await worker.call('LOCK', 'ACQUIRE', names[at].slice(0, 1000), `w${at}`, 'EX', 3600);
    }
    for (const [at, worker] of workers.entries())
      worker.send(
        'LOCK',
        'ACQUIRE',
        names[1 - at].slice(0, 1000),
        `w${at}`,
        'EX',
        3600,
        'BLOCK',
        0,
      );
    await visit('cluster');
    const alarm = operator.page
      .getByLabel('Alarms', { exact: true })
      .getByRole('listitem')
      .filter({ hasText: 'deadlock' });
    const out = await runInShell(await copied('Copy command', alarm));
    await runInShell(/^To release it: (.*)/m.exec(out)?.[1] ?? expect.fail(out));
    expect((await api('locks')).locks.map(({ waiters }) => waiters).sort()).toEqual([0, 1]);
  });
});
