// @module-tag release

// The commands of the guides, typed by root on machines that run deploy/lockstep.service.

import { cpSync, mkdirSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { logFile, txn } from '../../packages/adapter-zookeeper/test/zookeeper-files.ts';
import { freePortRange, freePorts } from '../support/ports.ts';
import { isLong } from '../support/rounds.ts';
import { BOOTSTRAP, blockOf, canRunService, Machine } from '../support/service.ts';
import { ZooKeeper } from '../support/zookeeper.ts';

const INSTALL = blockOf('install.md', 'systemctl enable');
// The page says that a file can take the place of the archive.
const RESTORE = ['systemctl stop', 'systemctl start']
  .map((text) => blockOf('operations/backup.md', text))
  .join('')
  .replace(/s3:\S+ --at ".*?"/, 'backup.snap')
  .replace(/\\\n +/, '');
const save = (machine: Machine): string =>
  blockOf('operations/backup.md', 'snapshot save')
    .replace('age1…', /age1\w+/.exec(machine.shell('lockstep backup keygen backup.key'))![0])
    .replace(/backup\.(snap|key)/g, `${machine.root}/$&`);
const RECOVER = `${blockOf('operations/recovery.md', 'lockstep recover').trim()} --yes`;

/** The command in backquotes that a refused start prints. */
async function remedyOf(machine: Machine, cause: RegExp): Promise<string> {
  await expect(machine.start()).rejects.toThrow(cause);
  return /`(.*?)`/.exec(machine.output)![1];
}

describe.runIf(canRunService)('a member from `lockstep init`', () => {
  const machine = canRunService ? new Machine() : (undefined as never);
  const admin = (command: string) =>
    machine.shell(`lockstep-cluster/admin/run lockstep ${command}`);
  const token = () => Number(admin('lock job -- printenv LOCKSTEP_TOKEN'));

  beforeAll(async () => {
    machine.shell(`lockstep init n1=127.0.0.1 --base-port ${await freePortRange(6)}`);
    machine.shell('cp -r lockstep-cluster/n1 .');
    await machine.follow(INSTALL);
    machine.shell(BOOTSTRAP);
    admin('put k saved');
    machine.shell(save(machine).replace(/^lockstep/gm, 'lockstep-cluster/admin/run $&'));
  });
  afterAll(() => machine.remove());

  it('serves the snapshot after a restore by root', async () => {
    admin('put k later');
    machine.shell('lockstep backup keygen wrong.key');
    const mistaken = machine.follow(RESTORE.replace('backup.key', 'wrong.key'));
    await expect(mistaken).rejects.toThrow(/exited with .*key/);
    await expect(machine.start()).rejects.toThrow('a restore did not finish');
    await machine.follow(RESTORE);
    expect(admin('get k').trim()).toBe('saved');
    expect(machine.output).not.toContain(' warn ');
  });

  it('starts after `recover` by root, and not on the identity from before', async () => {
    await machine.stop();
    await machine.follow(`${RECOVER}\nsystemctl start lockstep`);
    const issued = token();
    machine.shell('chown 0 var/lib/lockstep/term-?');
    // A refused command opens the directory's lock too.
    expect(() =>
      machine.shell(`lockstep recover --yes --data-dir ${machine.stateDirectory}`),
    ).toThrow(/in use/);
    expect(machine.shell('find var/lib/lockstep/ -user 0')).toBe('');

    await machine.stop();
    machine.shell('cd var/lib/lockstep && mv identity.json.before-* identity.json');
    const remedy = await remedyOf(machine, /exited with 3: .*lower fencing tokens/s);
    machine.shell(`${remedy} --yes`);
    await machine.start();
    expect(token()).toBeGreaterThan(issued);
  });

  it('names the command that repairs files left by root', async () => {
    await machine.stop();
    machine.shell('chown -R 0 var/lib/lockstep/images/*');
    machine.shell(await remedyOf(machine, /may not open .*images/));
    await machine.start();
    expect(admin('get k').trim()).toBe('saved');
  });

  it.runIf(isLong)(
    "does not start empty when the restore went to the settings file's data-dir",
    async () => {
      await machine.stop();
      await machine.follow(RESTORE.replace(/ --data-dir .*\n.*/, ''));
      machine.shell(await remedyOf(machine, /LOCKSTEP_DATA_DIR.*etc\/lockstep\/data/));
      await machine.start();
      expect(admin('get k').trim()).toBe('saved');
      expect(machine.output).not.toContain(' warn ');
    },
  );
});

it.runIf(canRunService)(
  "a member with a password serves root's command and its own user's",
  async () => {
    const [admin, peer] = await freePorts(2);
    const closed = ['ETCD', 'REDIS', 'ZOOKEEPER'].map((name) => [
      `LOCKSTEP_LISTEN_${name}`,
      'none',
    ]);
    const machine = new Machine({
      ...Object.fromEntries(closed),
      LOCKSTEP_LISTEN_ADMIN: `127.0.0.1:${admin}`,
      LOCKSTEP_LISTEN_PEER: `127.0.0.1:${peer}`,
      LOCKSTEP_REDIS_PASSWORD: 'a-password',
    });
    onTestFinished(() => machine.remove());
    await machine.start();
    await machine.ready();
    // Under systemd, the member's user cannot enter the state directory from outside the service.
    expect(readdirSync(machine.stateDirectory)).not.toContain('local-secret');
    const locksAs = (uid: number) => () =>
      machine.shell(
        `setpriv --reuid=${uid} --regid=${uid} --clear-groups lockstep locks --admin 127.0.0.1:${admin}`,
      );
    const { uid } = statSync(machine.stateDirectory);
    expect(locksAs(0)).not.toThrow();
    expect(locksAs(uid)).not.toThrow();
    expect(locksAs(uid + 1)).toThrow("as root or as the member's user");
  },
);

describe.runIf(canRunService)("ZooKeeper's data", () => {
  const GUIDE = blockOf('guides/from-zookeeper.md', 'systemctl');

  async function withZooKeeper() {
    const [port, peer] = await freePorts(2);
    const closed = ['ETCD', 'REDIS', 'ADMIN'].map((name) => [`LOCKSTEP_LISTEN_${name}`, 'none']);
    const env = { ...Object.fromEntries(closed), LOCKSTEP_LISTEN_PEER: `127.0.0.1:${peer}` };
    const machine = new Machine(env);
    onTestFinished(() => machine.remove());
    const data = join(machine.root, 'var/lib/zookeeper');
    const conf = join(machine.root, 'etc/zookeeper/conf');
    for (const path of [join(data, 'version-2'), conf]) mkdirSync(path, { recursive: true });
    writeFileSync(join(data, 'version-2/log.1'), logFile(1, [txn.create('/kept', 1)]));
    const settings = `dataDir=${data}\nclientPort=${port}\nclientPortAddress=127.0.0.1\n`;
    writeFileSync(join(conf, 'zoo.cfg'), settings);
    const children = async () => {
      const client = await ZooKeeper.attach(port);
      return client.children('/').finally(() => client.close());
    };
    return { machine, children };
  }

  it('is served after the steps of the guide, without a warning about it', async () => {
    const { machine, children } = await withZooKeeper();
    await machine.follow(GUIDE);
    expect(await children()).toContain('kept');
    expect(machine.output).not.toContain('ZooKeeper data');
  });

  it('that was restored into dataDir/lockstep is served from there without a warning', async () => {
    const { machine, children } = await withZooKeeper();
    await machine.follow(GUIDE.replace(/ --data-dir .*/, '').replace(/systemctl.*/, ''));
    await machine.follow(`chmod -R a+rwX /var/lib/zookeeper/lockstep
      echo LOCKSTEP_DATA_DIR=/var/lib/zookeeper/lockstep >> /etc/default/lockstep
      systemctl start lockstep`);
    expect(await children()).toContain('kept');
    expect(machine.output).not.toContain('ZooKeeper data');
  });

  const mistakes: [string, RegExp, string][] = [
    ['was not restored', /lockstep snapshot restore .*/, ''],
    ['was restored into dataDir/lockstep', / --data-dir .*/, ''],
    ['cannot be read', /lockstep snapshot restore .*/, 'chmod 700 /var/lib/zookeeper'],
  ];

  it.each(isLong ? mistakes : mistakes.slice(0, 2))(
    'that %s stops the first start, with a remedy',
    async (_, step, instead) => {
      const { machine, children } = await withZooKeeper();
      await machine.follow(GUIDE.replace(step, instead).replace(/systemctl.*/, ''));
      machine.shell(await remedyOf(machine, /exited with 2: .*empty store/s));
      await machine.start();
      expect(await children()).toContain('kept');
    },
  );
});

describe.runIf(canRunService && isLong)('three machines', () => {
  const machines: Record<string, Machine> = {};
  let office: Machine;
  let base = 0;
  /** In the directory that `init` wrote, as the pages say. The fourth member has the next ports. */
  const administer = (block: string) =>
    office.shell(
      `set -e; cd lockstep-cluster\n${block
        .replace(/^lockstep init member.*/m, `$& --base-port ${base}`)
        .replace(/^(lockstep (?!init)|etcdctl)/gm, 'admin/run $&')
        .replace(/10\.0\.0\.(\d):2380/, (_, n) => `127.0.0.1:${base + 6 * (n - 1)}`)
        .replace(/10\.0\.0\.\d/, '127.0.0.1')}`,
    );
  const install = async (name: string) => {
    machines[name] = new Machine();
    cpSync(join(office.root, 'lockstep-cluster', name), join(machines[name].root, 'n1'), {
      recursive: true,
    });
    await machines[name].follow(INSTALL);
  };
  const isWell = async (...names: string[]) => {
    for (const name of names) await machines[name].ready();
    const doctor = () => administer('lockstep doctor || true');
    await expect
      .poll(doctor, { timeout: 60_000 })
      .toBe(`Checked ${names.join(', ')}: no problems found.\n`);
    expect(administer('lockstep get k').trim()).toBe('saved');
  };
  const REJOIN = blockOf('operations/membership.md', 'systemctl');

  beforeAll(async () => {
    office = new Machine();
    base = await freePortRange(30);
    office.shell(`lockstep init n1=127.0.0.1 n2=127.0.0.1 n3=127.0.0.1 --base-port ${base}`);
    for (const name of ['n1', 'n2', 'n3']) await install(name);
    office.shell(BOOTSTRAP);
    administer('lockstep put k saved');
  });
  afterAll(() => Promise.all([office, ...Object.values(machines)].map((one) => one.remove())));

  it('back up and restore', async () => {
    administer(save(office));
    administer('lockstep put k later');
    for (const machine of Object.values(machines)) await machine.stop();
    for (const machine of Object.values(machines)) {
      machine.shell(`cp ${office.root}/backup.* .`);
      await machine.follow(RESTORE);
    }
    await isWell('n1', 'n2', 'n3');
  });

  it('replace a member', async () => {
    administer(blockOf('operations/membership.md', 'member add n2'));
    await machines.n2.follow(REJOIN);
    await isWell('n1', 'n2', 'n3');
  });

  it('renew the certificates', async () => {
    administer(blockOf('operations/tls.md', 'init renew'));
    for (const [name, machine] of Object.entries(machines)) {
      machine.shell(`cp ${office.root}/lockstep-cluster/${name}/member.pem etc/lockstep/`);
    }
    await isWell('n1', 'n2', 'n3');
    const served = administer(`admin/run curl -sw '%{certs}' https://127.0.0.1:${base + 5}/livez`);
    expect(served).toContain(administer('cat n1/member.pem'));
  });

  it('recover from a survivor, and grow again', async () => {
    for (const name of ['n2', 'n3']) await machines[name].stop('SIGKILL');
    const ask = blockOf('operations/recovery.md', 'curl').replace('7070', `${base + 5}`);
    expect(administer(ask)).toMatch(/"lastTerm":\d+/);
    await machines.n1.follow(`systemctl stop lockstep\n${RECOVER}\nsystemctl start lockstep`);
    for (const n of [2, 3]) {
      administer(`lockstep member add n${n} --peer 10.0.0.${n}:2380 --voter`);
      await machines[`n${n}`].follow(REJOIN);
      await machines[`n${n}`].ready();
    }
    await isWell('n1', 'n2', 'n3');
  });

  it('add a member and remove another', async () => {
    administer(blockOf('operations/membership.md', 'init member n4'));
    await install('n4');
    administer(blockOf('operations/membership.md', 'member promote'));
    administer(blockOf('operations/membership.md', 'transfer-leader'));
    administer('lockstep member remove n2\nrm -r n2\nlockstep init renew --dir .');
    await isWell('n1', 'n3', 'n4');
  });

  it('move a member', async () => {
    // The first free ports are those that n2 had.
    const move = blockOf('operations/membership.md', 'member update').replaceAll('.13', '.2');
    administer(`rm -r n3\n${move}`);
    await machines.n3.stop();
    machines.n3.shell(`cp ${office.root}/lockstep-cluster/n3/* etc/lockstep/`);
    await machines.n3.start();
    await isWell('n1', 'n3', 'n4');
    expect(readdirSync(machines.n3.stateDirectory)).toContain('identity.json');
  });

  it('take the options of the other pages', () => {
    administer(blockOf('operations/cluster.md', 'preferred-leaders').replace('n2', 'n3'));
    administer(blockOf('operations/configuration.md', 'lockstep option'));
    administer(blockOf('operations/memory.md', 'etcd-auto-compaction'));
    administer(blockOf('operations/monitoring.md', 'lockstep probe'));
    const [ask, compact] = blockOf('operations/memory.md', 'etcdctl compact').split('\n');
    const revision = administer(ask).trim().split(':')[1];
    expect(administer(compact.replace('REVISION', revision))).toContain(revision);
  });
});
