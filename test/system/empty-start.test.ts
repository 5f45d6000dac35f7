// @module-tag release

// A member that has lost its data must not form a second cluster, which would repeat tokens.
import { execFile } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, expect, it, onTestFinished } from 'vitest';
import { appendSafely } from '../support/backup.ts';
import { BIN, Cluster, Member, type MemberPorts } from '../support/cluster.ts';
import { temporaryDirectory } from '../support/directories.ts';
import { freePortRange } from '../support/ports.ts';
import { Redis } from '../support/redis.ts';
import { until } from '../support/until.ts';

const root = temporaryDirectory(afterAll, 'lockstep-empty-');

const run = async (file: string, ...words: string[]) =>
  (await promisify(execFile)(file, words)).stdout;
const LOCKSTEP = [process.execPath, BIN] as const;
const BOTH_WAYS = /`lockstep snapshot restore`.*higher.*`lockstep bootstrap`/;

const prints = (member: Member, text: RegExp) =>
  until(
    () => text.test(member.output),
    120_000,
    () => member.output,
  );

/** Returns the log, once the member has either refused or opened its ports. */
async function start(member: Member): Promise<string> {
  member.output = '';
  member.start();
  await prints(member, /has no data.*\n|started;|is ready/);
  return member.output;
}

async function deployment(...names: string[]) {
  const dir = fs.mkdtempSync(join(root, 'init'));
  const base = String(await freePortRange(6 * names.length));
  const listed = names.map((name) => `${name}=127.0.0.1`);
  await run(...LOCKSTEP, 'init', ...listed, '--dir', dir, '--base-port', base);
  const members = names.map(
    (name) => new Member(name, {} as MemberPorts, ['--config', join(dir, name, 'lockstep.yaml')]),
  );
  for (const member of members) member.main = BIN;
  const stop = async () => void (await Promise.all(members.map((member) => member.stop())));
  onTestFinished(stop);
  const admin = (...words: string[]) => run(join(dir, 'admin/run'), ...LOCKSTEP, ...words);
  const token = async () => {
    for (const member of members) await prints(member, /is ready/);
    return Number(await admin('lock', 'job', '--', 'printenv', 'LOCKSTEP_TOKEN'));
  };
  return { dir, members, stop, admin, token };
}

it('a deployment from `init` forms one cluster, and another only for its administrator', async () => {
  const { dir, members, stop, admin, token } = await deployment('n1', 'n2');
  await Promise.all(members.map(start));
  const issued = await token();
  await stop();
  for (const { name } of members) fs.rmSync(join(dir, name, 'data'), { recursive: true });

  for (const log of await Promise.all(members.map(start))) expect(log).toMatch(BOTH_WAYS);
  await expect(admin('doctor')).rejects.toMatchObject({
    code: 1,
    stdout: expect.stringMatching(BOTH_WAYS),
  });
  await run(...LOCKSTEP, 'init', 'client', 'shop', '--dir', dir);
  await expect(run(join(dir, 'clients/shop/run'), ...LOCKSTEP, 'bootstrap')).rejects.toThrow(
    'needs the admin token',
  );

  expect(await admin('bootstrap')).toContain('Created');
  expect(await token()).toBeGreaterThan(issued);
  expect(await admin('bootstrap')).toContain('exists already');
});

it("a second copy of a member's folder repeats no token, and a day later forms nothing", async () => {
  const { dir, members, stop, token } = await deployment('n1');
  const [folder, copy] = [join(dir, 'n1'), join(root, 'copy')];
  fs.cpSync(folder, copy, { recursive: true });
  const tokens: number[] = [];
  while (tokens.length < 2) {
    await start(members[0]);
    tokens.push(await token());
    await stop();
    fs.rmSync(folder, { recursive: true });
    fs.cpSync(copy, folder, { recursive: true });
  }
  expect(tokens[1]).toBeGreaterThan(tokens[0]);
  const permit = join(folder, 'data/bootstrap-until');
  const untilMs = Date.parse(fs.readFileSync(permit, 'utf8').trim());
  fs.writeFileSync(permit, new Date(untilMs - 86_400_000).toJSON());
  expect(await start(members[0])).toMatch(BOTH_WAYS);
});

it('a member with a backup does not start empty before its volume is mounted', async () => {
  const [archive, share, volume] = ['archive', 'share', 'volume'].map((name) => join(root, name));
  const cluster = await Cluster.start(1, ['--backup-to', archive], { main: BIN });
  onTestFinished(() => cluster.stop());
  const [member] = cluster.members;
  const data = join(cluster.directory, 'n1');
  const address = `127.0.0.1:${member.ports.admin}`;
  const admin = (...words: string[]) => run(...LOCKSTEP, ...words, '--admin', address);
  const token = async () => {
    await prints(member, /is ready/);
    const redis = await Redis.open(member.ports.redis);
    await redis.call('LOCK', 'ACQUIRE', 'job', 'me', 'PX', 600_000);
    return Number(await redis.call('LOCK', 'TOKEN', 'job').finally(() => redis.close()));
  };
  const loseData = async () => {
    await member.stop();
    fs.rmSync(data, { recursive: true });
  };
  const issued = await token();
  await appendSafely(member, 'a');
  await member.stop();

  fs.renameSync(data, volume);
  expect(await start(member)).toMatch(BOTH_WAYS);
  await expect(Redis.open(member.ports.redis)).rejects.toThrow('ECONNREFUSED');
  await expect(admin('backup', 'status')).rejects.toThrow('holds an earlier cluster');
  fs.renameSync(data, join(root, 'mount point'));
  fs.renameSync(volume, data);
  expect(await token()).toBe(issued);

  // The archive cannot be read. Then it looks empty, like a share that is not mounted either.
  await loseData();
  fs.renameSync(archive, share);
  fs.symlinkSync(archive, archive);
  expect(await start(member)).toMatch(/cannot list.*lockstep bootstrap/);
  fs.unlinkSync(archive);
  await prints(member, /is ready/);
  await member.stop();
  fs.rmSync(archive, { recursive: true, force: true });
  fs.renameSync(share, archive);
  await start(member);
  await prints(member, /tokens repeat/);
  await expect(admin('backup', 'status')).rejects.toMatchObject({
    code: 1,
    stdout: expect.stringMatching(BOTH_WAYS),
  });

  await loseData();
  await start(member);
  await admin('bootstrap', '--bump-revision', String(8e13));
  expect(await token()).toBeGreaterThan(8e13);
});
