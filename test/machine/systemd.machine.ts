// The pages' commands, typed by root on a machine with systemd. Each test continues the one before.
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { PREVIOUS, previousBuild, RELEASES } from '../support/previous-build.ts';
import { blockOf } from '../support/service.ts';
import { pack, ROOT, run } from '../support/tarballs.ts';
import { ADDRESS, Guest, INIT, STEP_MS, Workspace } from './guest.ts';

const ADMIN = 'lockstep-cluster/admin/run';
const ARCHIVE = '/mnt/lockstep/backup';

const workspace = new Workspace();
let guest: Guest;

beforeAll(async () => {
  const { main, missing } = previousBuild();
  if (main === undefined) throw new Error(missing);
  // npm needs minutes in the guest, so the host installs the release that is only to be upgraded.
  const [tarball] = await pack(join(main, '../../../..'), workspace.directory);
  const prefix = join(workspace.share, 'previous');
  await run(workspace.directory, 'npm', 'install', '-g', '--offline', '--prefix', prefix, tarball!);
  await pack(ROOT, workspace.share);
  workspace.makeShareDisk();
});

beforeEach(({ onTestFailed }) => {
  onTestFailed(async () => console.log(await guest.run('journalctl -u lockstep -n 60 -o cat')));
});

function onNewMachine(): void {
  beforeAll(async () => {
    guest = await Guest.boot(workspace, { init: 'systemd' });
  });
  afterAll(() => guest?.cutPower());
}

const admin = (words: string): Promise<string> => guest.run(`${ADMIN} lockstep ${words}`);
// Each start of Node.js takes the guest many seconds, so the checks between the steps use curl.
const curl = (path: string): Promise<string> =>
  guest.run(`${ADMIN} curl -fsS https://${ADDRESS}:${path}`);
const get = (): Promise<string> => curl('8501/v1/kv/k?raw');
/** Returns the write's revision, which is also the counter of fencing tokens. */
async function put(value: string): Promise<number> {
  await curl(`8501/v1/kv/k -X PUT -d ${value}`);
  return JSON.parse(await curl('8501/v1/kv/k'))[0].ModifyIndex;
}
const setVariable = (line: string): Promise<string> =>
  guest.run(`echo ${line} >> /etc/default/lockstep`);

/** Also fails if systemd had to restart the member. */
async function ready(): Promise<void> {
  await guest.waitFor(`${ADMIN} curl -fsS https://${ADDRESS}:7070/readyz`);
  expect(await guest.run('systemctl show -P NRestarts lockstep')).toBe('0');
}

async function installTarball(): Promise<void> {
  const [install] = /^npm install -g .*/m.exec(blockOf('install.md', 'npm install -g'))!;
  await guest.run(`cd ${workspace.share}\n${install}`);
}

async function installService(): Promise<void> {
  await guest.run(`${INIT}\ncp -rp lockstep-cluster/n1 .`);
  await guest.run(blockOf('install.md', 'systemctl enable'));
  await guest.waitFor(`${ADMIN} curl -fsS https://${ADDRESS}:7070/livez`);
  // The last release may not have this step.
  const bootstrap = blockOf('install.md', 'admin/run lockstep bootstrap');
  await guest.run(`if grep -q manual-bootstrap n1/lockstep.yaml; then ${bootstrap}fi`);
  await ready();
}

describe('a new installation', () => {
  onNewMachine();
  let revision = 0;

  /** Waits until the archive has this revision. */
  async function backedUp(wanted: number): Promise<void> {
    const stored = async (): Promise<number> =>
      JSON.parse(await curl('7070/api/backup')).backup?.newest?.revision ?? 0;
    await expect.poll(stored, { timeout: STEP_MS, interval: 5000 }).toBeGreaterThanOrEqual(wanted);
  }

  it('starts from the tarball, `lockstep init` and the unit', async () => {
    await installTarball();
    await installService();
    expect(await admin('status')).toContain('leader');
    revision = await put('first');
  });

  it('comes back after a reboot, and backs up to a directory', async () => {
    await guest.run(
      blockOf('operations/backup.md', 'groupadd').replace('/srv/lockstep-backup', ARCHIVE),
    );
    const [key] = /age1\w+/.exec(await guest.run('lockstep backup keygen backup.key'))!;
    await setVariable(`LOCKSTEP_BACKUP_TO=${ARCHIVE}`);
    await setVariable(`LOCKSTEP_BACKUP_ENCRYPT_TO=${key}`);
    await guest.reboot();
    await ready();
    expect(await get()).toBe('first');
    await backedUp(revision);
  });

  it('restores a point in time', async () => {
    await put('wanted');
    const time = await guest.run("sleep 1; date -u '+%F %TZ'");
    revision = await put('mistake');
    await backedUp(revision);

    const restore = blockOf('operations/backup.md', 'systemctl stop');
    await guest.run(restore.replace(/s3:\S+ --at ".*?"/, `${ARCHIVE} --at "${time}"`));
    await guest.run(blockOf('operations/backup.md', 'systemctl start'));
    await ready();
    expect(await get()).toBe('wanted');
    expect(await put('restored')).toBeGreaterThan(revision);
  });
});

describe(`an installation of ${PREVIOUS}`, () => {
  onNewMachine();
  const level = RELEASES.at(-1)!.featureLevel;
  const featureLevel = async (): Promise<number> =>
    JSON.parse(await curl('7070/status')).self.featureLevel;

  it('upgrades, and holds its feature level until `upgrade finalize`', async () => {
    await guest.run(`cp -a ${workspace.share}/previous/* /usr/local`);
    await installService();
    const revision = await put('old');

    await guest.run('systemctl stop lockstep');
    expect(await guest.run('systemctl show -P Result lockstep')).toBe('success');
    await installTarball();
    await setVariable(`LOCKSTEP_MAX_FEATURE_LEVEL=${level}`);
    await guest.run('systemctl start lockstep');
    await ready();
    expect(await featureLevel()).toBe(level);

    await guest.run(`${ADMIN} ${blockOf('operations/upgrade.md', 'upgrade finalize')}`);
    expect(await featureLevel()).toBeGreaterThan(level);
    expect(await get()).toBe('old');
    expect(await put('new')).toBeGreaterThan(revision);
  });
});
