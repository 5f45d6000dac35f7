// Writes golden/VERSION.* with that release's own build:
//   node test/system/stored-releases/generate.ts VERSION
// Run it once for each new release. Never regenerate the files of an older one.
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { brotliCompressSync, constants } from 'node:zlib';
import { Cluster } from '../../support/cluster.ts';
import { freePort } from '../../support/ports.ts';
import { previousBuild, RELEASES, type Release } from '../../support/previous-build.ts';
import { pass, until } from '../../support/until.ts';
import { connect, readAll, writeKeys, writeLockAndUsers } from './contents.ts';
import { readChanges, readHistory, writeEndedHolds } from './history.ts';

const release = RELEASES.find(({ version }) => version === process.argv[2]);
if (release === undefined) throw new Error('name a version from RELEASES in previous-build.ts');
const level = release.featureLevel;

const consulPort = await freePort();
const env = (name: string) =>
  level >= 3 && name === 'n1' ? { LOCKSTEP_LISTEN_CONSUL: `127.0.0.1:${consulPort}` } : {};

function mainOf(which: Release): string {
  const { main, missing } = previousBuild(which);
  if (main === undefined) throw new Error(missing);
  return main;
}

const golden = (ending: string) => new URL(`golden/${release.version}.${ending}`, import.meta.url);
const compress = (bytes: Buffer) =>
  brotliCompressSync(bytes, { params: { [constants.BROTLI_PARAM_QUALITY]: 9 } });

/** Writes before and after a clean restart, so that both checkpoint and log hold data. */
async function fill(cluster: Cluster, name: string): Promise<void> {
  const member = cluster.members[0]!;
  await until(async () => ((await member.status())?.self.featureLevel ?? 1) === level, 60_000);
  let clients = await connect(member, consulPort);
  await writeKeys(clients, 'early', level);
  if (level >= 6) await writeEndedHolds(clients, 'early');
  await writeLockAndUsers(clients, level);
  await clients.close();
  await member.stop('SIGTERM');
  member.start();
  await cluster.allHealthy();
  clients = await connect(member, consulPort);
  await writeKeys(clients, 'late', level);
  if (level >= 6) await writeEndedHolds(clients, 'late');
  writeFileSync(
    golden(`${name}.json`),
    `${JSON.stringify(await readAll(clients, level), null, 2)}\n`,
  );
  await clients.close();
}

const alone = await Cluster.start(1, [], { main: mainOf(release), env });
try {
  await fill(alone, 'data');
  if (level >= 6) {
    const history = await readHistory(alone.members[0]!);
    writeFileSync(golden('history.json'), `${JSON.stringify(history, null, 2)}\n`);
  }
  if (level >= 7) {
    const changes = await readChanges(alone.members[0]!);
    writeFileSync(golden('changes.json'), `${JSON.stringify(changes, null, 2)}\n`);
  }
  // The history is written in the background, so a kill would lose its newest events.
  await pass(15_000);
  await alone.members[0]!.stop('SIGKILL');
  const args = ['-c', '--owner=0', '--group=0', '--numeric-owner', '-C', alone.directory, 'n1'];
  writeFileSync(golden('data.tar.br'), compress(execFileSync('tar', args, { maxBuffer: 2 ** 30 })));
} finally {
  await alone.stop();
}

const three = await Cluster.start(3, [], { main: mainOf(release), env });
try {
  await fill(three, 'snapshot');
  const member = three.members[0]!;
  // 0.1.0 cannot save snapshots. One of level 1 comes from the first member upgraded to 0.2.0.
  if (level === 1) {
    await member.stop('SIGTERM');
    member.main = mainOf(RELEASES[1]!);
    member.start();
    await three.allHealthy();
  }
  const file = join(three.directory, 'snapshot');
  const admin = `127.0.0.1:${member.ports.admin}`;
  execFileSync(process.execPath, [member.main, 'snapshot', 'save', file, '--admin', admin]);
  writeFileSync(golden('snapshot.br'), compress(readFileSync(file)));
} finally {
  await three.stop();
}
