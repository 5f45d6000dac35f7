import { basename } from 'node:path';
import { LockstepError } from '@lockstep/model';
import { type Command, Option as Flag } from 'commander';
import { BUMP_MAX, OPTIONS, type Option } from '../settings/options.ts';
import { expandHome } from '../settings/text-file.ts';
import { archiveFlags, decryptOption, type PointFlags, withPointOptions } from './archive.ts';
import { givenFlags } from './serve.ts';
import { type AdminFlags, adminOption, outputOption, reasonOption } from './shared-flags.ts';
import { wholeNumber } from './values.ts';

export const bumpOption = (): Flag =>
  new Flag(
    '--bump-revision <count>',
    'Raise the revision by at least this much. If clocks may be wrong, pass the highest token.',
  ).argParser(wholeNumber(1, BUMP_MAX));

/** The settings of `serve` that a restore needs. */
const FORMING = [
  ...['name', 'data-dir', 'initial-cluster', 'initial-cluster-token', 'advertise-peer'],
  'quota-backend-bytes',
];

const logOption = (): Flag =>
  new Flag(
    '--source-log-dir <dir>',
    "ZooKeeper's dataLogDir or etcd's --wal-dir, if the log is not in the data directory.",
  ).argParser(expandHome);

const compareOption = (): Flag =>
  new Flag(
    '--compare <dir>',
    "Another etcd member's directory, or a copy. Fail if it is newer. Can be repeated.",
  ).argParser((text: string, earlier: string[] = []) => [...earlier, expandHome(text)]);

/** etcd's data directory at `path`. With --skip-hash-check, its database is taken as a snapshot. */
async function etcdDirectoryOf(path: string, flags: RestoreFlags): Promise<string | undefined> {
  const { etcdDirectoryAt } = await import('../commands/migration/etcd/directory.ts');
  const isSnapshot = flags.skipHashCheck && basename(path) === 'db';
  const directory = isSnapshot ? undefined : etcdDirectoryAt(path);
  if (directory !== undefined || flags.compare === undefined) return directory;
  throw new LockstepError('INVALID_OPTION', '--compare', path, "it needs etcd's data directory");
}

export function declareSnapshot(program: Command): void {
  const snapshot = program
    .command('snapshot')
    .description('Save, inspect or restore a backup of the data of all protocols.');

  snapshot
    .command('save <file>')
    .description('Save a snapshot of the running cluster.')
    .addOption(adminOption())
    .addOption(reasonOption())
    .option(
      '--encrypt-to <key,…>',
      'Encrypt the file to these age public keys. `backup keygen` makes one. Can be repeated.',
      (text: string, earlier: string[] = []) => [...earlier, text],
    )
    .addOption(outputOption())
    .action(async (file: string, { admin, json, reason, encryptTo }: SaveFlags) => {
      const { saveSnapshot } = await import('../commands/backup/snapshot.ts');
      await saveSnapshot(admin, file, json, reason, encryptTo);
    });

  snapshot
    .command('status <file>')
    .description(
      'Verify a Lockstep or etcd snapshot, or the data directory of a stopped etcd or ZooKeeper, ' +
        'and show what it contains.',
    )
    .option('--skip-hash-check', 'Accept ZooKeeper data that does not match its digest.')
    .addOption(logOption())
    .addOption(compareOption())
    .addOption(decryptOption())
    .addOption(outputOption())
    .action(async (file: string, flags: RestoreFlags) => {
      const { json, sourceLogDir, skipHashCheck, decryptWith } = flags;
      const { isArchive } = await import('../commands/backup/open-archive.ts');
      if (isArchive(file)) {
        throw new Error(
          'this is an archive; use `lockstep backup list` or `lockstep backup verify`',
        );
      }
      // A database file by itself is shown as a snapshot.
      const etcd = basename(file) === 'db' ? undefined : await etcdDirectoryOf(file, flags);
      if (etcd !== undefined) {
        const { printEtcdData } = await import('../commands/migration/etcd/status.ts');
        return printEtcdData(etcd, flags);
      }
      const { isDirectory, printZooKeeperData } = await import(
        '../commands/migration/zookeeper/restore.ts'
      );
      if (isDirectory(file))
        return printZooKeeperData(file, sourceLogDir, json === true, skipHashCheck);
      const { printSnapshot } = await import('../commands/backup/snapshot.ts');
      await printSnapshot(file, json === true, decryptWith);
    });

  const restoring = snapshot
    .command('restore <file>')
    .description(
      "Create the data directory of a new cluster's member from a continuous backup's archive, " +
        'a Lockstep or etcd snapshot, or the data directory of a stopped etcd or ZooKeeper.',
    )
    .option(
      '--skip-hash-check',
      "Accept a copy of etcd's database file, which has no hash, or ZooKeeper data that does not " +
        'match its digest.',
    )
    .option(
      '--allow-incomplete',
      "Accept a file from `etcdctl snapshot save` that lacks the other protocols' data.",
    )
    .addOption(logOption())
    .addOption(compareOption())
    .addOption(bumpOption())
    .option('--config <file>', "The member's YAML file, as for `serve`.")
    .option('--zoo-cfg <file>', "The member's zoo.cfg, as for `serve`.")
    .addOption(outputOption());
  withPointOptions(restoring);
  for (const option of OPTIONS as readonly Option[]) {
    if (FORMING.includes(option.name)) restoring.option(`--${option.name} <value>`, option.doc);
  }
  restoring.action(async (file: string, flags: RestoreFlags, command: Command) => {
    const { readServeSettings } = await import('../settings/sources.ts');
    const { restoreSnapshot } = await import('../commands/backup/restore.ts');
    const given = Object.entries(givenFlags(command)).filter(([name]) =>
      [...FORMING, 'config', 'zoo-cfg'].includes(name),
    );
    const read = readServeSettings(Object.fromEntries(given), process.env);
    const { settings, zoo, zooPath, configPath } = read;
    const { leaveFormerDirectory } = await import('../commands/backup/former-directory.ts');
    const withoutDirectory = given.filter(([name]) => name !== 'data-dir');
    const readUsual = () => readServeSettings(Object.fromEntries(withoutDirectory), process.env);
    const usual = readUsual();
    const etcd = await etcdDirectoryOf(file, flags);
    if (etcd !== undefined && (archiveFlags(flags).wanted ?? flags.cluster) === undefined) {
      const { restoreEtcdData } = await import('../commands/migration/etcd/restore.ts');
      const made = await restoreEtcdData(etcd, read, flags);
      // Settings that name etcd's directory now lead to the restored one.
      return leaveFormerDirectory(made.name, made['data-dir'], readUsual(), console.error);
    }
    await restoreSnapshot(
      file,
      settings,
      flags.skipHashCheck === true,
      flags.bumpRevision,
      flags.json,
      { logDirectory: flags.sourceLogDir, zoo, zooCfg: zooPath },
      configPath,
      { ...archiveFlags(flags), allowIncomplete: flags.allowIncomplete },
    );
    await leaveFormerDirectory(settings.name, settings['data-dir'], usual, console.error);
  });
}

interface SaveFlags extends AdminFlags {
  readonly encryptTo?: string[];
}

interface RestoreFlags extends PointFlags {
  readonly skipHashCheck?: true;
  readonly allowIncomplete?: true;
  readonly sourceLogDir?: string;
  readonly compare?: string[];
  readonly bumpRevision?: number;
}

export function declareRecover(program: Command): void {
  program
    .command('recover')
    .description(
      'Turn a stopped member into a new single-member cluster after the quorum is lost for good.',
    )
    .requiredOption('--data-dir <dir>', 'Data directory of the stopped member.', expandHome)
    .option(
      '--advertise-peer <host:port>',
      'Peer address for members that join later. Defaults to the previous one.',
    )
    .addOption(bumpOption())
    .option(
      '--skip-failed <entry>',
      'Leave out the request on which all members stop. Their logs name the entry.',
      wholeNumber(1, Number.MAX_SAFE_INTEGER),
    )
    .option('--yes', 'Do not ask for confirmation.')
    .addOption(outputOption())
    .action(
      async (flags: {
        dataDir: string;
        advertisePeer?: string;
        skipFailed?: number;
        bumpRevision?: number;
        yes?: true;
        json?: true;
      }) => {
        const { recoverMember } = await import('../commands/backup/recover.ts');
        await recoverMember({ ...flags, yes: flags.yes === true });
      },
    );
}
