// @module-tag release

import {
  createReadStream,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { decodePiece, readAll } from '@lockstep/backup';
import { afterAll, describe, expect, it } from 'vitest';
import { temporaryDirectory } from '../../../test/support/directories.ts';
import { timeOf } from '../src/cli/time.ts';
import { lockstep, lockstepJson } from './run-command.ts';
import { START_MS, WrittenArchive } from './written-archive.ts';

const root = temporaryDirectory(afterAll, 'lockstep-archive-');
const fresh = (): string => mkdtempSync(join(root, 'a'));
const at = (seconds: number) => ['--at', new Date(START_MS + 1000 * seconds).toISOString()];

const restore = (place: string, ...flags: string[]) =>
  lockstepJson('snapshot', 'restore', place, '--data-dir', join(fresh(), 'data'), ...flags);
const indexOf = async (place: string, ...flags: string[]) =>
  (await restore(place, ...flags)).archive.index;
const verify = (place: string, ...flags: string[]) => lockstep('backup', 'verify', place, ...flags);

function damage(path: string): void {
  const bytes = readFileSync(path);
  bytes[bytes.length - 40] ^= 1;
  writeFileSync(path, bytes);
}

/** Entry N is at 10 × N seconds and revision 100 × N. Snapshots are at 1 and 4. */
async function ordinary(...recipients: string[]) {
  const place = fresh();
  const archive = Object.assign(new WrittenArchive(place), { recipients });
  const first = await archive.entry(10, 100).snapshot();
  const early = await archive.entry(20, 200).entry(30, 250, 300).log(2);
  const second = await archive.entry(40, 400).snapshot();
  const middle = await archive.entry(50, 500).log(4);
  const late = await archive.entry(60, 600).entry(70, 700).log(6);
  return { place, archive, first, early, second, middle, late };
}

it('a restore warns of old holders before it says to start the member', async () => {
  const { place } = await ordinary();
  const { out } = await lockstep('snapshot', 'restore', place, '--data-dir', fresh());
  expect(out).toMatch(/longest TTL.*lockstep serve/s);
});

describe('with a key', () => {
  async function encrypted() {
    const key = join(fresh(), 'key');
    const { publicKey } = await lockstepJson('backup', 'keygen', key);
    return { ...(await ordinary(publicKey)), publicKey, flags: ['--decrypt-with', key] };
  }

  it('the start command continues the backup, unless the settings do', async () => {
    const { place, publicKey, flags } = await encrypted();
    const printed = async (...more: string[]) =>
      (await lockstep('snapshot', 'restore', place, '--data-dir', fresh(), ...flags, ...more)).out;
    expect(await printed()).toContain(` --backup-to ${place} --backup-encrypt-to ${publicKey}\n`);
    const config = join(fresh(), 'lockstep.yaml');
    writeFileSync(config, `backup-to: ${fresh()}`);
    expect(await printed('--config', config)).not.toMatch(/--backup-to|not encrypted/);
  });

  it('the start command takes no keys from a snapshot that was not restored', async () => {
    const { place, archive, flags } = await encrypted();
    archive.recipients = [];
    await archive.snapshot();
    const { out } = await lockstep(
      'snapshot',
      'restore',
      place,
      '--data-dir',
      fresh(),
      ...flags,
      ...at(35),
    );
    expect(out).toMatch(/Warning: .*other keys.*rehearsal.* --backup-encrypt-to PUBLIC_KEY\n/s);
  });

  it('restore and verify name the pieces that are not encrypted', async () => {
    const { place, archive, flags } = await encrypted();
    archive.recipients = [];
    const name = (await archive.entry(80, 800).log(8)).slice(place.length + 1);
    const warning = expect.stringContaining(`but ${name} is not encrypted`);
    expect((await restore(place, ...flags)).archive).toMatchObject({
      warnings: [warning],
      plainPieces: [name],
    });
    expect((await verify(place, ...flags)).out).toEqual(warning);
  });

  it('a snapshot file that is not encrypted is named', async () => {
    const { place, first } = await ordinary();
    const [name, file] = [first.slice(place.length + 1), join(fresh(), 'plain.snap')];
    writeFileSync(file, await readAll(decodePiece(name, createReadStream(first), () => undefined)));
    const { err } = await lockstep('snapshot', 'status', file, ...(await encrypted()).flags);
    expect(err).toContain(`${file} is not encrypted`);
  });
});

describe('a point', () => {
  it('is the state before the first entry beyond it', async () => {
    const { place } = await ordinary();
    const points: [string[], number][] = [
      [[], 7],
      [at(10), 1],
      [at(29.999), 2],
      [at(30), 3],
      [at(45), 4],
      [at(70), 7],
      [['--at-revision', '250'], 2],
      [['--at-revision', '300'], 3],
      [['--at-revision', '700'], 7],
      [['--at-index', '6'], 6],
    ];
    for (const [flags, index] of points) {
      const { archive, revisionBefore } = await restore(place, ...flags);
      expect([archive.index, revisionBefore], flags.join(' ')).toEqual([index, 100 * index]);
    }
  });

  it('gives one cluster and state, however it is named and while the archive grows', async () => {
    const { place, archive } = await ordinary();
    const { cluster, revision } = await restore(place);
    await archive.entry(80, 800).log(8);
    await archive.snapshot();
    for (const flags of [at(75), ['--at-index', '7'], ['--at-revision', '700']]) {
      expect(await restore(place, ...flags)).toMatchObject({ cluster, revision });
    }
    expect((await restore(place)).cluster).not.toBe(cluster);
  });

  it('is printed with the flags for the other members', async () => {
    const { place, archive } = await ordinary();
    const members = ['--name', 'n1', '--initial-cluster', 'n1=127.0.0.1:1,n2=127.0.0.1:2'];
    const flags = [...members, '--data-dir', fresh(), ...at(35)];
    const { out } = await lockstep('snapshot', 'restore', place, ...flags);
    expect(out).toContain('The state is that of 2026-03-01 09:00:30.000Z (revision 300, index 3).');
    expect(out).toContain(
      `n2 from the same point, with --cluster ${archive.timeline} --at-index 3`,
    );
  });

  it('holds nothing later than its time, although the clock went backwards', async () => {
    const place = fresh();
    const archive = new WrittenArchive(place);
    await archive.entry(10, 100).snapshot();
    await archive.entry(20, 200).entry(50, 300).entry(30, 400).log(2);
    await archive.snapshot();
    await archive.entry(35, 500).log(5);
    await archive.entry(60, 600).log(6);
    const { index, warnings } = (await restore(place, ...at(40))).archive;
    expect(index).toBe(2);
    expect(warnings).toEqual([expect.stringMatching(/clock went backwards.* --at-index 5 /)]);
  });

  it('outside the archive or in a gap is refused, with the nearest points', async () => {
    const { place, archive } = await ordinary();
    await expect(restore(place, ...at(9))).rejects.toThrow(
      '2026-03-01 09:00:09.000Z is outside the archive; the oldest point is ' +
        '2026-03-01 09:00:10.000Z (revision 100, index 1): pass --at-index 1',
    );
    for (const flags of [at(71), ['--at-revision', '701'], ['--at-index', '8']]) {
      await expect(restore(place, ...flags)).rejects.toThrow(
        /outside.*newest point.*--at-index 7$/,
      );
    }
    await archive.entry(80, 800).entry(90, 900).snapshot();
    await expect(restore(place, ...at(85))).rejects.toThrow(
      /entries 8 to 9 .* are not stored; .*--at-index 7; .*--at-index 9$/,
    );
    expect(await indexOf(place)).toBe(9);
    const out = expect.stringContaining('Warning: log entries 8 to 9');
    expect(await verify(place)).toMatchObject({ code: 0, out });
  });

  it('needs its cluster named if the archive holds several', async () => {
    const { place, archive } = await ordinary();
    const again = new WrittenArchive(place, '00000000000000ab', START_MS + 1);
    await again.entry(10, 5).snapshot();
    await new WrittenArchive(place, '00000000000000cd').entry(10, 5).entry(11, 6).snapshot();
    await expect(restore(place)).rejects.toThrow('holds several clusters; pass --cluster');
    await expect(restore(place, '--cluster', '00000000000000ab')).rejects.toThrow(
      `${archive.timeline}, ${again.timeline}`,
    );
    await expect(restore(place, '--cluster', 'ef')).rejects.toThrow('holds no cluster ef');
    expect(await indexOf(place, '--cluster', '00000000000000CD')).toBe(2);
    expect(await indexOf(place, '--cluster', archive.timeline)).toBe(7);
    expect(await indexOf(`${join(place, again.timeline)}/`)).toBe(1);
    expect((await lockstepJson('backup', 'list', place)).clusters).toHaveLength(3);
  });

  it('needs no cluster named if only one had begun by its time', async () => {
    const { place } = await ordinary();
    const { cluster } = await restore(place, ...at(35));
    const successor = new WrittenArchive(place, cluster, START_MS + 100_000);
    await successor.entry(100, 900).snapshot();
    expect((await restore(place, ...at(35))).cluster).toBe(cluster);
    await expect(restore(place, ...at(100))).rejects.toThrow('holds several clusters');
  });

  it('at the listed time of a large deletion warns, and names the point before', async () => {
    const { place, archive } = await ordinary();
    const start = { index: 8, wall: START_MS + 80_000, revision: 700 };
    const deletions = [{ ...start, keyspace: 'redis/0', keys: 9, keysBefore: 9 }];
    await archive.entry(80, 800).entry(200, 900).log(8, { deletions });
    const [time] = /\S+ \S+Z(?=.*redis)/.exec((await lockstep('backup', 'list', place)).out)!;
    expect((await restore(place, '--at', time)).archive.warnings).toEqual([
      expect.stringMatching(
        /AFTER the deletion of 9 of 9 keys in redis\/0.*--cluster \S+ --at-index 7 /,
      ),
    ]);
    for (const seconds of [79.999, 150]) {
      expect((await restore(place, ...at(seconds))).archive.warnings).toEqual([]);
    }
    await new WrittenArchive(place, '00000000000000cd').entry(10, 5).snapshot();
    const [flags] = /--.*index \d+/.exec((await lockstep('backup', 'list', place)).out)!;
    expect(await indexOf(place, ...flags.split(' '))).toBe(7);
  });

  it('is refused for what is no archive', async () => {
    const { first, place } = await ordinary();
    await expect(restore(first, ...at(10))).rejects.toThrow('it holds no continuous backup');
    await expect(lockstep('backup', 'list', fresh())).rejects.toThrow('holds no backup');
    await expect(lockstep('snapshot', 'status', place)).rejects.toThrow('this is an archive');
  });
});

describe('a fault', () => {
  it('that the cluster found is shown by the list', async () => {
    const { place, archive } = await ordinary();
    mkdirSync(join(place, archive.timeline, 'notes'));
    writeFileSync(join(place, archive.timeline, 'notes/damaged-3'), '\n');
    expect((await lockstep('backup', 'list', place)).out).toMatch(/damage.*before \S+ 09:00:40/);
  });

  it('of a log piece is named with the last point, and the restore leaves nothing', async () => {
    const { place, late } = await ordinary();
    expect(await verify(place)).toMatchObject({ code: 0, out: expect.stringContaining('all 5') });
    damage(late);
    const data = join(fresh(), 'data');
    for (const flags of [[], at(65)]) {
      await expect(
        lockstep('snapshot', 'restore', place, '--data-dir', data, ...flags),
      ).rejects.toThrow(
        `${late} is damaged: it is truncated or fails its checksum; the last point before it is ` +
          '2026-03-01 09:00:50.000Z (revision 500, index 5): pass --at-index 5',
      );
      expect(existsSync(join(data, 'restore-unfinished'))).toBe(true);
    }
    const { code, out } = await verify(place);
    expect(code).toBe(1);
    expect(out).toContain(`Error: ${late} is damaged`);
    expect(out).toMatch(/Can restore .*index 1\) to .*index 5\)/);
    expect(await indexOf(place, '--at-index', '5')).toBe(5);
    expect((await verify(place, ...at(45))).code).toBe(0);
  });

  it('that is a missing piece never passes for the newest state', async () => {
    const { place, middle } = await ordinary();
    rmSync(middle);
    const missing = 'the piece with log entries 5 to 5 (after 2026-03-01 09:00:40.000Z) is missing';
    for (const flags of [[], at(65)]) {
      await expect(restore(place, ...flags)).rejects.toThrow(`${missing}; the last point before`);
    }
    expect(await verify(place)).toMatchObject({ code: 1, out: expect.stringContaining(missing) });
    expect((await lockstep('backup', 'list', place)).out).toContain(`Gap: ${missing}`);
  });

  it.each([
    ['a suffix', (name: string) => `${name}-x`],
    ['an impossible revision', (name: string) => name.replace('-r700', `-r${'9'.repeat(16)}`)],
    ['an impossible time', (name: string) => name.replace(/\d+$/, '9'.repeat(16))],
  ])('that is a name with %s never makes an older state the newest', async (_, change) => {
    const { place, late } = await ordinary();
    renameSync(late, change(late));
    await expect(restore(place)).rejects.toThrow(
      `does not understand the name of ${change(late)}, which may hold a newer state`,
    );
    expect(await indexOf(place, '--at-index', '5')).toBe(5);
    expect((await lockstep('backup', 'list', place)).code).toBe(0);
  });

  it('is bypassed by an older snapshot or an overlapping piece', async () => {
    const { place, archive, first, second, late } = await ordinary();
    await archive.entry(80, 800).log(5);
    for (const piece of [second, late]) damage(piece);
    const { index, warnings } = (await restore(place)).archive;
    expect(index).toBe(8);
    expect(warnings).toEqual([second, late].map((piece) => expect.stringContaining(piece)));
    const { ok, clusters } = await lockstepJson('backup', 'verify', place);
    expect(ok).toBe(false);
    expect(clusters[0]).toMatchObject({ ranges: [{ from: { index: 1 }, to: { index: 8 } }] });
    expect(clusters[0].errors).toHaveLength(2);
    damage(first);
    await expect(restore(place)).rejects.toThrow('no other point of this cluster can be restored');
  });

  it('of the state hash is found, also before the newest snapshot', async () => {
    const { place, archive } = await ordinary();
    const piece = await archive.entry(80, 800).log(8, { digest: '0123456789abcdef' });
    const expected = new RegExp(`${piece} is damaged: it gives state hash \\w+; the cluster rec`);
    await expect(restore(place)).rejects.toThrow(expected);
    await archive.snapshot();
    expect(await verify(place)).toMatchObject({ code: 1, out: expect.stringMatching(expected) });
  });

  it('of the key is told from damage, and any spelling of a key file works', async () => {
    const [key, wrong] = [join(fresh(), 'key'), join(fresh(), 'key')];
    const { publicKey } = await lockstepJson('backup', 'keygen', key);
    await lockstep('backup', 'keygen', wrong);
    expect(statSync(key).mode & 0o777).toBe(0o600);
    await expect(lockstep('backup', 'keygen', key)).rejects.toThrow('exists');
    const { place, late } = await ordinary(publicKey);
    expect((await lockstep('backup', 'list', place)).out).toContain(`encrypted to ${publicKey}`);
    for (const command of [restore, verify]) {
      await expect(command(place)).rejects.toThrow(`${publicKey}; pass --decrypt-with`);
      await expect(command(place, '--decrypt-with', wrong)).rejects.toThrow('names the wrong key');
    }
    const text = readFileSync(key, 'utf8');
    await expect(restore(place, '--decrypt-with', text)).rejects.toThrow(/KEY-… is not accepted/);
    writeFileSync(key, `\ufeff${text.replaceAll('\n', '\r\n')}`, 'utf16le');
    expect(await indexOf(place, '--decrypt-with', key)).toBe(7);
    damage(late);
    await expect(restore(place, '--decrypt-with', key)).rejects.toThrow(`${late} is damaged`);
  });
});

it('a time has many spellings, and needs a zone', () => {
  const spellings = [
    '2026-03-01 09:14:00Z',
    '2026-03-01t09:14z',
    ' 2026/3/1  9:14:00.000999 UTC ',
    '2026-03-01T10:14:00,0+01:00',
    '2026-03-01 03:44:00 -0530',
    '2026-03-01 10:14:00+01',
    '2026-03-01 10:14:00 GMT+01:00',
    '2026-03-01 10:14:00 +0100 CET',
    'Sun, 01 Mar 2026 09:14:00 GMT',
    'Sun Mar  1 09:14:00 UTC 2026',
    'Sun 2026-03-01 09:14:00 UTC',
    'Sun 2026-03-01 10:14:00.000123 +01',
    '@1772356440',
  ];
  for (const text of spellings) expect(timeOf(text), text).toBe(1772356440000);
  for (const text of [
    '2026-03-01 09:14',
    '2026-03-01 09:14 CET',
    'Sun 2026-03-01 09:14:00 CET',
    'Sun Mar 1 09:14:00 CET 2026',
  ]) {
    expect(() => timeOf(text), text).toThrow('needs Z for UTC or an offset');
  }
  for (const text of ['2026-02-30 09:14Z', '2026-03-01 25:00Z', '1 Foo 2026 09:14 GMT']) {
    expect(() => timeOf(text), text).toThrow('no such date');
  }
  for (const text of ['', '09:14Z', '2026-03-01', '1772356440', '2026-03-01 09:14Z PM']) {
    expect(() => timeOf(text), text).toThrow('accepts a date');
  }
});
