// @module-tag release
// @module-tag system

// No directory, input or clock makes a restored member issue a lower or an inexact token.
import { spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { openNodeMember } from '@lockstep/replica/node';
import { revisionFloor } from '@lockstep/state-machine';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { MAIN } from '../../../test/support/cluster.ts';
import { nodeClock } from '../src/member/node-ports.ts';
import { checkOverriddenData } from '../src/member/overridden-data.ts';
import { readServeSettings } from '../src/settings/sources.ts';
import { lockstep, lockstepJson } from './run-command.ts';
import { served } from './started-member.ts';
import { START_MS, WrittenArchive } from './written-archive.ts';

const DAY_MS = 86_400_000;
const NOW_MS = START_MS + 30 * DAY_MS;
const FLOOR = revisionFloor({ revision: 1, wall: 0 }, NOW_MS).revision;

let [root, data, place] = ['', '', ''];
let archive: WrittenArchive;
const setClock = (ms: number) => vi.spyOn(nodeClock, 'wallMs').mockReturnValue(ms);
const restore = (...flags: string[]) =>
  lockstepJson('snapshot', 'restore', place, '--data-dir', data, '--at-index', '1', ...flags);
const recover = (...flags: string[]) => lockstep('recover', '--yes', '--data-dir', data, ...flags);
const revision = async () => (await served(data)).revision;

beforeEach(() => {
  root = fs.mkdtempSync(join(tmpdir(), 'lockstep-refusals-'));
  [data, place] = [join(root, 'data'), join(root, 'archive')];
  archive = new WrittenArchive(place);
  setClock(NOW_MS);
});
afterEach(() => {
  vi.restoreAllMocks();
  fs.rmSync(root, { recursive: true, force: true });
});

// A restore by 0.4.0 leaves these when it is killed.
it.each([[[]], [['wal']]])(
  'data without identity.json and %j is refused and kept',
  async (gone) => {
    await archive.entry(10, 100).snapshot();
    await restore();
    for (const name of ['identity.json', ...gone]) fs.rmSync(join(data, name), { recursive: true });
    const files = () => fs.readdirSync(join(data, 'images'), { recursive: true });
    const before = files();
    const embedded = { cluster: 'c', peers: ['127.0.0.1:0'], member: 1, extensions: [] };
    for (const use of [
      () => served(data),
      () => lockstep('config', '--data-dir', data),
      () => openNodeMember({ ...embedded, directory: data, onFatal() {} }),
      restore,
      recover,
    ]) {
      await expect(use()).rejects.toThrow('but no identity.json');
    }
    expect(files()).toEqual(before);
  },
);

it('an unfinished restore is noticed although a variable names another directory', () => {
  fs.mkdirSync(data);
  fs.writeFileSync(join(data, 'restore-unfinished'), '');
  const config = join(root, 'lockstep.yaml');
  fs.writeFileSync(config, `data-dir: ${data}`);
  const read = readServeSettings({ config }, { LOCKSTEP_DATA_DIR: join(root, 'other') });
  expect(() => checkOverriddenData(read)).toThrow('a restore did not finish');
});

it("a restore does not delete another program's wal directory", async () => {
  await archive.entry(10, 100).snapshot();
  const foreign = join(data, 'wal/0000000000000000-0000000000000000.wal');
  fs.mkdirSync(join(data, 'wal'), { recursive: true });
  fs.writeFileSync(foreign, 'etcd');
  await expect(restore()).rejects.toThrow('restore into an empty directory');
  expect(fs.readFileSync(foreign, 'utf8')).toBe('etcd');
});

it("a restore that fails half way keeps a service's directory from starting empty", async () => {
  fs.mkdirSync(data);
  const piece = await archive.entry(10, 100).snapshot();
  fs.appendFileSync(piece, 'x');
  await expect(restore()).rejects.toThrow('is damaged');
  await expect(served(data)).rejects.toThrow('a restore did not finish');
});

it.each([
  ['the wrong key', () => [place, '--at-revision', '150', '--decrypt-with', join(root, 'other')]],
  ['a file that is no key', () => [place, '--decrypt-with', MAIN]],
  ['an unknown cluster', () => [place, '--cluster', 'ef']],
  ['a missing snapshot', () => [join(root, 'missing.snap')]],
  ['a wrong name', () => [place, '--initial-cluster', 'n7=127.0.0.1:2380']],
])('after a restore with %s, a member does not start empty', async (_, words) => {
  await lockstep('backup', 'keygen', join(root, 'other'));
  archive.recipients = [(await lockstepJson('backup', 'keygen', join(root, 'key'))).publicKey];
  await archive.entry(10, 100).snapshot();
  await archive.entry(20, 200).log(2);
  for (const directory of [fs.mkdtempSync(data), data]) {
    const failing = lockstep('snapshot', 'restore', ...words(), '--data-dir', directory);
    await expect(failing).rejects.toThrow();
    await expect(served(directory)).rejects.toThrow('a restore did not finish');
  }
  await restore('--decrypt-with', join(root, 'key'));
  expect(await revision()).toBe(FLOOR);
});

it('`recover` refuses a log that ends before the term in the term files', async () => {
  await served(data);
  const older = join(root, 'older');
  fs.cpSync(data, older, { recursive: true });
  await served(data);
  for (const name of ['term-1', 'term-2']) fs.copyFileSync(join(data, name), join(older, name));
  setClock(NOW_MS + DAY_MS);
  const recovery = lockstep('recover', '--yes', '--data-dir', older);
  await expect(recovery).rejects.toThrow('was durable, but the log ends before it');
  const copy = fs.readFileSync(join(data, 'term-1'));
  await recover();
  expect(fs.readFileSync(join(data, 'term-1'))).toEqual(copy);
});

describe('an empty file that is named like a piece', () => {
  async function named(claim: number): Promise<string> {
    await archive.entry(10, 100).snapshot();
    const path = await archive.entry(20, claim).log(2);
    fs.truncateSync(path);
    return path;
  }

  it.each([9007199254740000, 2 ** 52, 5e13])('is refused for revision %d', async (claim) => {
    const path = await named(claim);
    await expect(restore()).rejects.toThrow(new RegExp(`${path} is damaged.*move it`));
    await expect(served(data)).rejects.toThrow('a restore did not finish');
    fs.rmSync(path);
    await restore();
    expect(await revision()).toBe(FLOOR);
  });

  it.each([
    [200, []],
    [5e13, ['--bump-revision', String(5e13)]],
  ])('is accepted if the cluster starts above its revision %d', async (claim, flags) => {
    await named(claim);
    await restore(...flags);
    expect(await revision()).toBeGreaterThan(claim);
  });
});

describe('a revision near the end of the exact integers', () => {
  it.each([9007199254740000, 2 ** 53 - 1])('is refused in the data: %d', async (last) => {
    await archive.entry(10, last).snapshot();
    await expect(restore()).rejects.toThrow('too few exact fencing tokens');
  });

  it('is refused in a later piece', async () => {
    await archive.entry(10, 100).snapshot();
    await archive.entry(20, 9007199254740000).log(2);
    await expect(restore()).rejects.toThrow('too few exact fencing tokens');
  });

  it('is refused after a bump, and `recover` keeps the old cluster', async () => {
    const [last, bump] = [2 ** 53 - 2e14, ['--bump-revision', String(9e13)]] as const;
    await archive.entry(10, last).snapshot();
    await expect(restore(...bump)).rejects.toThrow('too few exact fencing tokens');
    await restore();
    await expect(recover(...bump)).rejects.toThrow('too few exact fencing tokens');
    expect(await revision()).toSatisfy((found) => found > last && found < last + 9e13);
  });

  /** Records what 0.4.0 took from a file name. */
  function trustFileName(): void {
    const path = join(data, 'identity.json');
    const identity = JSON.parse(fs.readFileSync(path, 'utf8').split('\n')[0]!);
    identity.restoredAbove.revision = 9007199254740000;
    const line = `${JSON.stringify({ ...identity, restoredFloor: undefined })}\n`;
    fs.writeFileSync(path, `${line}${crc32(line).toString(16).padStart(8, '0')}\n`);
  }

  it('does not block the recovery of a cluster that 0.4.0 started below it', async () => {
    await archive.entry(10, 100).snapshot();
    await restore();
    await served(data);
    trustFileName();
    setClock(NOW_MS + DAY_MS);
    await recover();
    expect(await revision()).toBeGreaterThanOrEqual(FLOOR + 100 * DAY_MS);
  });

  it('stops the first start of a directory that 0.4.0 restored', async () => {
    await archive.entry(10, 100).snapshot();
    await restore();
    trustFileName();
    const ports = ['etcd', 'zookeeper', 'redis', 'admin'].map((one) => `--listen-${one}=none`);
    const words = [MAIN, 'serve', '--data-dir', data, '--listen-peer=127.0.0.1:0', ...ports];
    const { status, output } = spawnSync(process.execPath, words, { timeout: 60_000 });
    expect([status, output.join('')]).toEqual([2, expect.stringContaining('too few exact')]);
  });
});

describe('a wrong clock', () => {
  const WRONG = [0, START_MS, Date.UTC(2099, 0)];

  it.each(WRONG)('at %d needs --bump-revision', async (ms) => {
    await archive.entry(10, 100).snapshot();
    setClock(ms);
    for (const command of [restore, recover]) {
      await expect(command()).rejects.toThrow(/correct the clock, or .*--bump-revision/);
      await command('--bump-revision', String(FLOOR));
    }
    expect(await revision()).toBeGreaterThan(FLOOR);
  });

  it.each([...WRONG, NOW_MS - DAY_MS])('at %d does not lower the first start', async (ms) => {
    await archive.entry(10, 100).snapshot();
    await restore();
    setClock(ms);
    expect(await revision()).toBeGreaterThanOrEqual(FLOOR);
    setClock(NOW_MS + DAY_MS);
    await recover('--bump-revision', '1');
    setClock(ms);
    expect(await revision()).toBeGreaterThanOrEqual(FLOOR + 100 * DAY_MS);
  });

  it('of the source does not take the revision below the floor', async () => {
    await archive.entry(1e9, 100).snapshot();
    await restore('--bump-revision', '1');
    expect(await revision()).toBeGreaterThanOrEqual(FLOOR);
  });
});
