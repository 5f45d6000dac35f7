// Writes golden/VERSION.* with that release's own build:
//   node test/system/stored-logs/generate.ts VERSION
// Run it for each new release, and for an old one after you extend the workload.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { onlyVoters } from '@lockstep/replica';
import { type LogStore, NodeFileSystem, openWal } from '@lockstep/storage';
import { nodeClock, nodeScheduler } from '../../../packages/replica/src/node/ports.ts';
import { Cluster, type Member } from '../../support/cluster.ts';
import { freePort } from '../../support/ports.ts';
import { RELEASES } from '../../support/previous-build.ts';
import { until } from '../../support/until.ts';
import { buildOf, mainOf, store } from './release.ts';
import { type Entry, Replay, type StoredLog } from './replay.ts';
import { Session } from './session.ts';
import { afterUpgrade, workload } from './workload.ts';

const release = RELEASES.find(({ version }) => version === process.argv[2]);
if (release === undefined) throw new Error('name a version from RELEASES in previous-build.ts');
const latest = RELEASES.at(-1)!;
const level = release.featureLevel;

/** The whole log of a stopped member, read from a copy. */
async function entriesIn(dataDirectory: string, scratch: string): Promise<Entry[]> {
  execFileSync('cp', ['-r', dataDirectory, scratch]);
  const [identity] = readFileSync(join(scratch, 'identity.json'), 'utf8').split('\n');
  const ports = { clock: nodeClock, scheduler: nodeScheduler };
  const handlers = { failed() {}, available() {}, space() {} };
  const open = openWal(new NodeFileSystem(scratch), ports);
  const log = await new Promise<LogStore>((resolve, reject) =>
    open(JSON.parse(identity), onlyVoters([1]), handlers, (error, log) =>
      error ? reject(error) : resolve(log),
    ),
  );
  const entries: Entry[] = [];
  while (entries.length < log.lastIndex()) {
    const found = log.entries(entries.length + 1, log.lastIndex() + 1, 2 ** 20);
    if (found === 'compacted') throw new Error('the workload is too large for one log');
    if (found === 'pending') await setTimeout(5);
    else
      entries.push(
        ...found.map(({ term, data }) => [term, Buffer.from(data).toString('latin1')] as const),
      );
  }
  await new Promise((resolve) => log.close(resolve));
  return entries;
}

async function run(member: Member, atLevel: number, work: (session: Session) => Promise<void>) {
  await until(async () => ((await member.status())?.self.featureLevel ?? 1) === atLevel, 60_000);
  const session = await Session.open(member, consulPort, atLevel);
  await work(session);
  session.close();
}

const consulPort = await freePort();
const directory = mkdtempSync(join(tmpdir(), 'lockstep-sample-'));
const archive = join(directory, 'archive');
const flags = [
  ...(level >= 3 ? ['--listen-consul', `127.0.0.1:${consulPort}`] : []),
  ...(level >= 4 ? ['--backup-to', archive] : []),
];
const cluster = await Cluster.start(1, flags, { main: mainOf(release) });
try {
  const member = cluster.members[0]!;
  const data = join(cluster.directory, 'n1');
  const files = () => (existsSync(archive) ? readdirSync(archive, { recursive: true }) : []);
  if (level >= 4) await until(() => files().some((name) => name.includes('/snapshot/')), 60_000);
  await run(member, level, workload);
  if (level >= 4) {
    const { revision } = (await member.status())!.self;
    const list = [member.main, 'backup', 'list', archive, '--json'];
    const listed = () => JSON.parse(execFileSync(process.execPath, list, { encoding: 'utf8' }));
    await until(() => listed().clusters[0].ranges.at(-1).to.revision >= revision, 60_000);
  }
  await member.stop('SIGTERM');
  const tar = ['-c', '--owner=0', '--group=0', '--numeric-owner', '-C', directory, 'archive'];
  if (level >= 4) store(release, 'archive.tar', execFileSync('tar', tar, { maxBuffer: 2 ** 30 }));

  const own = await entriesIn(data, join(directory, 'own'));
  const replay = new Replay(await buildOf(release));
  const notes = own.map((entry) => replay.apply(entry));

  member.main = mainOf(latest);
  member.start();
  await cluster.allHealthy();
  await run(member, latest.featureLevel, afterUpgrade);
  await member.stop('SIGTERM');
  const entries = await entriesIn(data, join(directory, 'all'));
  const later = new Replay(await buildOf(latest));
  notes.push(...entries.map((entry) => later.apply(entry)).slice(own.length));

  const log: StoredLog = { entries, notes, ownEntries: own.length, rows: replay.rowsDigest() };
  store(release, 'log', Buffer.from(JSON.stringify(log)));
} finally {
  await cluster.stop();
  rmSync(directory, { recursive: true });
}
