// Writes golden/VERSION.archive.* with that release's own build:
//   node test/system/stored-releases/generate-archive.ts VERSION
// Run it once for each new release. Never regenerate the files of an older one.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { brotliCompressSync } from 'node:zlib';
import { Cluster } from '../../support/cluster.ts';
import { closedAddress, freePort } from '../../support/ports.ts';
import { previousBuild, RELEASES } from '../../support/previous-build.ts';
import { until } from '../../support/until.ts';
import { connect, readAll, writeKeys, writeLockAndUsers } from './contents.ts';

const release = RELEASES.find(({ version }) => version === process.argv[2]);
if (release === undefined) throw new Error('name a version from RELEASES in previous-build.ts');
const { main, missing } = previousBuild(release);
if (main === undefined) throw new Error(missing);

const golden = (ending: string) =>
  new URL(`golden/${release.version}.archive.${ending}`, import.meta.url);
const lockstep = (...words: string[]) =>
  JSON.parse(execFileSync(process.execPath, [main, ...words, '--json'], { encoding: 'utf8' }));

const level = release.featureLevel;
const directory = mkdtempSync(join(tmpdir(), 'lockstep-sample-'));
const archive = join(directory, 'archive');
const { publicKey } = lockstep('backup', 'keygen', join(directory, 'key'));
const consulPort = await freePort();
const cluster = await Cluster.start(
  1,
  [
    ...['--backup-to', archive, '--backup-encrypt-to', publicKey],
    ...['--listen-consul', `127.0.0.1:${consulPort}`],
  ],
  { main },
);
try {
  const member = cluster.members[0]!;
  const admin = ['--admin', `127.0.0.1:${member.ports.admin}`];
  const stored = async () => {
    const { revision } = (await member.status())!.self;
    const newest = () => lockstep('backup', 'list', archive).clusters[0].ranges.at(-1).to;
    await until(() => newest().revision >= revision, 60_000);
  };
  const files = () => (existsSync(archive) ? readdirSync(archive, { recursive: true }) : []);
  await until(() => files().some((name) => name.includes('/snapshot/')), 60_000);
  const clients = await connect(member, consulPort);
  for (let i = 0; i < 10; i++) await clients.call(`SET mistake:${i} x`);
  await clients.call('FLUSHALL');
  await writeKeys(clients, 'early', level);
  await writeLockAndUsers(clients, level);
  await stored();
  lockstep('member', 'add', 'n2', '--peer', await closedAddress(), ...admin);
  lockstep('member', 'remove', 'n2', ...admin);
  await writeKeys(clients, 'late', level);
  const answers = await readAll(clients, level);
  await clients.close();
  await stored();
  await member.stop('SIGTERM');
  const tar = [
    '-c',
    '--owner=0',
    '--group=0',
    '--numeric-owner',
    '-C',
    directory,
    'archive',
    'key',
  ];
  writeFileSync(golden('tar.br'), brotliCompressSync(execFileSync('tar', tar)), { flag: 'wx' });
  writeFileSync(golden('json'), `${JSON.stringify(answers, null, 2)}\n`);
} finally {
  await cluster.stop();
  rmSync(directory, { recursive: true });
}
