// The backup page's steps, on three machines whose services have different user ids.
import { chmodSync, chownSync, cpSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { hangingMount, testsWithMount } from '../support/hanging-mount.ts';
import { freePortRange } from '../support/ports.ts';
import { isLong } from '../support/rounds.ts';
import { BOOTSTRAP, blockOf, canRunService, Machine, SHARED_GID } from '../support/service.ts';
import { ROOT } from '../support/tarballs.ts';

const PATIENCE = { timeout: 90_000, interval: 1000 };

it('the unit can write to the share without naming its mount', () => {
  const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8');
  const [, path] = /Mount it at `(.*?)`/.exec(read('docs/operations/backup.md'))!;
  expect(read('deploy/lockstep.service')).toContain(`\nReadWritePaths=-${dirname(path!)}\n`);
});

it.runIf(canRunService && testsWithMount && isLong).for(['a time', 'the newest point'])(
  'three members share a directory, and root restores %s under root_squash',
  { timeout: 300_000 },
  async (point) => {
    const office = new Machine();
    const share = join(office.root, 'share');
    mkdirSync(share);
    chownSync(share, 0, SHARED_GID);
    chmodSync(share, 0o2770);
    const [key] = /age1\w+/.exec(office.shell('lockstep backup keygen backup.key'))!;
    const env = { LOCKSTEP_BACKUP_TO: share, LOCKSTEP_BACKUP_ENCRYPT_TO: key };
    const machines = [1, 2, 3].map((n) => new Machine(env, SHARED_GID + n));
    onTestFinished(async () => {
      for (const machine of [...machines, office]) await machine.remove();
    });
    const base = await freePortRange(18);
    office.shell(`lockstep init n1=127.0.0.1 n2=127.0.0.1 n3=127.0.0.1 --base-port ${base}`);
    for (const [i, machine] of machines.entries()) {
      const folder = join(office.root, `lockstep-cluster/n${i + 1}`);
      cpSync(folder, join(machine.root, 'n1'), { recursive: true });
      machine.shell(`cp ${office.root}/backup.key .`);
      await machine.follow(blockOf('install.md', 'systemctl enable'));
    }
    office.shell(BOOTSTRAP);
    for (const machine of machines) await machine.ready();
    const admin = (words: string) => office.shell(`lockstep-cluster/admin/run lockstep ${words}`);
    const backup = () => JSON.parse(admin('backup status --json || true')).backup;
    const store = async (value: string): Promise<void> => {
      const { revision } = JSON.parse(admin(`put k ${value} --json`));
      await expect.poll(() => backup().newest?.revision, PATIENCE).toBeGreaterThanOrEqual(revision);
    };
    await store('first');
    await machines[Number(backup().uploader.slice(1)) - 1]!.stop();
    await store('wanted');
    const time = new Date().toISOString();
    await store('later');
    for (const machine of machines) await machine.stop();

    const mount = Object.entries(hangingMount(share, { squashesRoot: true }).env);
    const steps = blockOf('operations/backup.md', 'systemctl stop')
      .replace(/s3:\S+ --at ".*?"/, point === 'a time' ? `${share} --at ${time}` : share)
      .replace('lockstep snapshot', `${mount.map((pair) => pair.join('=')).join(' ')} $&`);
    const start = blockOf('operations/backup.md', 'systemctl start');
    if (point === 'the newest point') {
      for (const block of [steps, start])
        for (const machine of machines) await machine.follow(block);
      for (const machine of machines) await machine.ready();
      expect(admin('get k').trim()).toBe('later');
      return;
    }
    // With a time, a member can also be restored after the others have started.
    for (const machine of machines.slice(0, 2)) await machine.follow(steps + start);
    await machines[0]!.ready();
    expect(admin('get k').trim()).toBe('wanted');
    await store('new');
    expect(readdirSync(share).filter((name) => name.includes('-'))).toHaveLength(2);
    expect(await machines[2]!.follow(steps + start)).not.toMatch(/warning/i);
    await machines[2]!.ready();
    await machines[0]!.stop();
    expect(admin('get k').trim()).toBe('new');
  },
);
