// @module-tag change

import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { temporaryDirectory } from '../../../test/support/directories.ts';
import {
  BLANK,
  commonGaps,
  directoryFiles,
  hashOf,
  Journal,
  type JournalFiles,
  type JournalRecord,
  Kind,
  memoryFiles,
  Topic,
} from '../src/index.ts';

const MIB = 2 ** 20;
const DAY = 86_400_000;

async function open(files = memoryFiles(), from = 1, options = {}) {
  const warnings: string[] = [];
  const warn = (text: string) => warnings.push(text);
  const journal = await Journal.open({
    files,
    bytesMax: MIB,
    retentionMs: 7 * DAY,
    origin: 'a',
    warn,
    ...options,
  });
  const now = { revision: from, at: DAY + from };
  journal.resume({ ...now }, 'stopped');
  function add(key: string, more: Partial<JournalRecord> = {}): void {
    const [position, at] = [++now.revision, ++now.at];
    journal.append({ ...BLANK, kind: Kind.Granted, key, token: position, position, at, ...more });
    journal.advance(position, at);
  }
  async function read(key?: string): Promise<JournalRecord[]> {
    const found: JournalRecord[] = [];
    await journal.scan({
      deadlineMs: Infinity,
      wants: (index) => key === undefined || index.mayHave(Topic.Lock, hashOf(key)),
      visit: (cursor) =>
        (key !== undefined && cursor.hash !== hashOf(key)) || found.push(cursor.read()) > 0,
    });
    return found.reverse();
  }
  async function fill(count: number, each = (i: number) => add(`lock-${i}`)): Promise<void> {
    for (let i = 0; i < count; i++) {
      each(i);
      if (i % 100 === 99) await journal.flush();
    }
    await journal.flush();
  }
  /** Every revision has one record or lies in a gap, and never both. */
  async function expectAccounted(): Promise<number> {
    const positions = (await read()).map(({ position }) => position);
    const gaps = journal.gaps();
    const covered = Array.from({ length: now.revision - 1 }, (_, i) => i + 2).filter(
      (one) => !gaps.some(({ from, until }) => from.revision < one && one <= until.revision),
    );
    expect(positions.join()).toBe(covered.join());
    return positions.length;
  }
  return { journal, files, warnings, now, add, read, fill, expectAccounted };
}

const contents = (files: JournalFiles, name: string) => files.read(name, 0, Buffer.alloc(65_536));
const bytesOf = async (files: JournalFiles): Promise<number> =>
  (await Promise.all((await files.list()).map(files.sizeOf))).reduce((a, b) => a + b, 0);

it('keeps the records of a waiting search while later segments are written', async () => {
  const { read, fill } = await open();
  await fill(50);
  const before = await read();
  // Searches take turns, so the second one reads in a later iteration of the event loop.
  const searches = [read(), read()];
  await fill(2000);
  expect(await Promise.all(searches)).toEqual([before, before]);
});

it('returns any text and number as it was given', async () => {
  const { add, journal, files } = await open();
  const given = {
    owner: '\xfe\xff\0\n\uffff',
    details: ['', '😀'.repeat(1000), '\xfd'.repeat(50), `${'x'.repeat(50)}\xfe`],
    token: 2 ** 53 - 1,
    ms: 0,
    tenant: 70_000,
  };
  add('\u0103job', given);
  await journal.flush();
  expect(await (await open(files, 2)).read('\u0103job')).toMatchObject([given]);
});

it('matches its digests after a restart, and no other journal does', async () => {
  const { add, journal, files } = await open();
  add('code', { owner: '123456', valueUse: 'unknown' });
  await journal.flush();
  const again = await open(files, 2);
  const [{ owner }] = await again.read('code');
  expect(owner).toBe(again.journal.digestOf('123456'));
  expect(owner).not.toBe((await open()).journal.digestOf('123456'));
});

it('records nothing twice when the log is replayed after a kill', async () => {
  const first = await open();
  await first.fill(1000);
  first.add('not flushed');
  const second = await open(first.files, 500);
  await second.fill(1000);
  expect(await second.expectAccounted()).toBe(1499);
});

it('names the revisions that passed while it was not running', async () => {
  const first = await open();
  await first.fill(10);
  const gaps = (await open(first.files, 50)).journal.gaps();
  expect(gaps).toMatchObject([
    { from: { revision: 11 }, until: { revision: 50 }, reason: 'stopped' },
  ]);
  const peer = (await open(memoryFiles(), 20)).journal.gaps();
  expect(commonGaps(gaps, peer)).toMatchObject([
    { from: { revision: 11 }, until: { revision: 20 } },
  ]);
});

it('does not grow with writes that concern no lock', async () => {
  const { journal, files } = await open();
  for (let revision = 2; revision <= 500; revision++) {
    journal.advance(revision, DAY);
    await journal.flush();
  }
  expect(await bytesOf(files)).toBeLessThan(200);
  expect((await open(files, 500)).journal.gaps()).toEqual([]);
});

it.each(['flip', 'cut', 'delete'])('turns damage anywhere into a gap: %s', async (damage) => {
  for (let place = 0; place < 30; place++) {
    const { files, fill } = await open();
    await fill(900);
    const name = (await files.list())[place % 3]!;
    const bytes = await contents(files, name);
    const at = Math.floor(((bytes.length - 1) * Math.floor(place / 3)) / 9);
    bytes[at]! ^= 4;
    if (damage === 'delete') await files.remove(name);
    else await files.writeWhole(name, damage === 'cut' ? bytes.subarray(0, at) : bytes);
    expect(await (await open(files, 901)).expectAccounted()).toBeGreaterThan(500);
  }
});

it('warns if the file of the last run is damaged, and not if it is only unfinished', async () => {
  const { files, add, fill } = await open();
  await fill(10);
  await fill(1, () => add('last'));
  const [name] = await files.list();
  const bytes = await contents(files, name!);
  expect((await open(files, 12)).warnings).toEqual([]);
  bytes[bytes.indexOf('last')]! ^= 4;
  await files.writeWhole(name!, bytes);
  const { warnings, read } = await open(files, 12);
  expect(warnings).toEqual([expect.stringContaining(`${name} is damaged or incomplete`)]);
  expect(await read()).toHaveLength(10);
});

it('continues after a full disk, and warns once', async () => {
  const { files, fill, expectAccounted, warnings, read, journal } = await open();
  await fill(500);
  const full = vi.spyOn(files, 'write').mockRejectedValue(new Error('ENOSPC'));
  await fill(1000);
  expect(journal.problem).toBe('cannot be written: ENOSPC');
  full.mockRestore();
  await fill(500);
  expect(journal.problem).toBeUndefined();
  const count = await expectAccounted();
  expect(count).toBeGreaterThanOrEqual(1000);
  expect(await read('lock-499')).toContainEqual(expect.objectContaining({ position: 501 }));
  expect(warnings).toEqual([expect.stringContaining('ENOSPC')]);
  expect(await (await open(files, 2001)).expectAccounted()).toBe(count);
});

it('names the gap and writes its open file again when its folder is deleted', async () => {
  const folder = temporaryDirectory(onTestFinished, 'lockstep-history-');
  const { journal, files, fill, add, now, expectAccounted } = await open(directoryFiles(folder));
  await fill(900);
  rmSync(folder, { recursive: true });
  add('later');
  await journal.tick(now.at);
  await expect.poll(() => bytesOf(files)).toBeGreaterThan(0);
  expect(journal.gaps()).toMatchObject([{ from: { revision: 1 }, reason: 'lost' }]);
  expect(journal.problem).toMatch(/missing or unreadable file 0+1-0+1.seg, and 1 more/);
  const restarted = await open(files, now.revision);
  expect(await restarted.read('later')).toHaveLength(1);
  expect(await restarted.expectAccounted()).toBe(await expectAccounted());
  // This closes the open file.
  for (const name of await files.list()) await files.remove(name);
});

it('reports a file or folder that it cannot read at the start', async () => {
  const [files, name] = [memoryFiles(), '0000000001-0000000001.seg'];
  await files.writeWhole(name, Buffer.alloc(99));
  const { journal } = await open(files);
  expect(journal.problem).toContain(name);
  await files.remove(name);
  await journal.tick(DAY);
  expect(journal.problem).toBeUndefined();
  files.list = () => Promise.reject(new Error('EACCES'));
  expect((await open(files)).journal.problem).toBe('is kept only in memory: EACCES');
});

it('does not wait for a disk that hangs', async () => {
  const { files, fill, expectAccounted } = await open();
  files.write = () => new Promise(() => {});
  await fill(2000);
  expect(await expectAccounted()).toBe(2000);
});

it("reads another cluster's files only after a restore", async () => {
  const { files, fill } = await open();
  await fill(10);
  const other = await open(files, 1, { origin: 'b' });
  other.add('own');
  expect(await other.read()).toMatchObject([{ key: 'own' }]);
  const restored = await open(files, 5, { origin: 'c', inherits: true });
  restored.add('own');
  expect(await restored.read()).toHaveLength(11);
  expect(restored.journal.gaps()).toHaveLength(1);
});

it('reads stored files that are merged, finished and unfinished, and skips a later kind', async () => {
  const [folder, files] = [new URL('LSHIST01/', import.meta.url), memoryFiles()];
  for (const name of readdirSync(folder))
    await files.writeWhole(name, readFileSync(new URL(name, folder)));
  const { read, journal, warnings } = await open(files, 1);
  const same = {
    kind: Kind.Expired,
    protocol: 'redis',
    tenant: 3,
    tenantName: 'pay',
    ms: 5,
    token: 1,
    details: ['', 'é\u0100'],
  };
  expect(await read('quiet')).toMatchObject(
    [0, 1, 2, 3, 4, 5].map((i) => ({ ...same, owner: `w${i}`, at: DAY + i })),
  );
  expect(journal.indexes().map((index) => index.mayHaveToken(1))).toEqual([true, true, true]);
  expect(journal.gaps().map(({ reason }) => reason)).toEqual(['thinned']);
  expect(warnings).toEqual([]);
});

describe('its bounds', () => {
  const random = (i: number): string => createHash('md5').update(`${i}`).digest('base64');

  it.each<[string, (i: number) => string, number]>([
    ['a busy lock', () => 'job:77', 0],
    ['numbered names', (i) => `order:${i}`, 0],
    ['random names', random, 0],
    ['a tenant with names like the quiet ones', (i) => `job:${100 + i}`, 7],
  ])('keep quiet locks, before and during a flood of %s', async (_, nameOf, tenant) => {
    const { journal, files, fill, add, read, now } = await open();
    await fill(600, () => {
      now.at += 1000;
      add('before');
    });
    await fill(20_000, (i) => {
      add(nameOf(i), { tenant, owner: 'x'.repeat(100) });
      if (i % 200 === 0) add('job:12');
      if (i === 5000) add(nameOf(i), { tenant, kind: Kind.Forced, token: now.revision });
    });
    await journal.tick(now.at);
    await expect.poll(() => bytesOf(files)).toBeLessThan(MIB);
    expect(await read('before')).toHaveLength(600);
    expect(await read('job:12')).toHaveLength(100);
    const all = await read();
    expect(all.filter(({ kind }) => kind === Kind.Forced)).toHaveLength(1);
    const [kept, gaps] = [new Set(all.map(({ position }) => position)), journal.gaps()];
    const isNamed = (one: number) =>
      gaps.some((gap) => gap.from.revision < one && one <= gap.until.revision);
    for (let one = 2; one <= now.revision; one++)
      if (!kept.has(one) && !isNamed(one)) expect.fail(`${one}`);
    if (tenant !== 0) expect(journal.gaps({ tenants: [0] })).toEqual([]);
    expect(await (await open(files, now.revision)).read()).toHaveLength(all.length);
  });

  it('remove what is older than the retention', async () => {
    const { journal, add, read, now, expectAccounted } = await open();
    for (let day = 0; day < 10; day++) {
      now.at += DAY;
      add(`${day}`);
      await journal.tick(now.at, now.at);
    }
    // A jump of the wall clock ages nothing.
    await journal.tick(now.at + 100 * DAY, now.at + 60_000);
    expect((await read()).map(({ key }) => key).join('')).toBe('3456789');
    await expectAccounted();
  });

  it('leave a small disk to the log', async () => {
    const files = {
      ...memoryFiles(),
      space: async () => ({ freeBytes: 50 * MIB, totalBytes: 100 * MIB }),
    };
    const { journal, fill, add, now } = await open(files, 1, { bytesMax: 1024 * MIB });
    await fill(4000, () => add('busy', { details: ['x'.repeat(1000)] }));
    await journal.tick(now.at);
    await expect.poll(() => bytesOf(files)).toBeLessThan(MIB);
  });
});
