import { type Command, Option as Flag } from 'commander';
import type { ArchiveFlags } from '../commands/backup/open-archive.ts';
import { expandHome } from '../settings/text-file.ts';
import { type AdminFlags, adminOption, type OutputFlags, outputOption } from './shared-flags.ts';
import { timeOf } from './time.ts';
import { wholeNumber } from './values.ts';

export interface PointFlags extends OutputFlags {
  readonly at?: number | 'newest';
  readonly atRevision?: number;
  readonly atIndex?: number;
  readonly cluster?: string;
  readonly decryptWith?: string;
}

export const decryptOption = (): Flag =>
  new Flag('--decrypt-with <file>', 'File with the age secret keys that decrypt the backup.');

const clusterOption = (): Flag =>
  new Flag('--cluster <id>', 'Which cluster of the archive, as `backup list` names it.');

/** Adds the flags that name a point of an archive and decrypt it. */
export function withPointOptions(command: Command): Command {
  const count = wholeNumber(0, Number.MAX_SAFE_INTEGER);
  return command
    .addOption(
      new Flag(
        '--at <time>',
        "The state at a time with a zone ('2026-03-01 09:14:00Z'), or newest.",
      )
        .argParser((text) => (/^(newest|latest)$/i.test(text) ? 'newest' : timeOf(text)))
        .conflicts(['atRevision', 'atIndex']),
    )
    .addOption(
      new Flag('--at-revision <number>', 'The state at this revision.')
        .argParser(count)
        .conflicts('atIndex'),
    )
    .addOption(new Flag('--at-index <number>', 'The state after this log entry.').argParser(count))
    .addOption(clusterOption())
    .addOption(decryptOption());
}

export function archiveFlags(flags: PointFlags): ArchiveFlags {
  const { at, atRevision, atIndex, cluster, decryptWith: keyFile } = flags;
  const chosen = (wanted: ArchiveFlags['wanted']): ArchiveFlags => ({ cluster, keyFile, wanted });
  if (atIndex !== undefined) return chosen({ by: 'index', value: atIndex });
  if (atRevision !== undefined) return chosen({ by: 'revision', value: atRevision });
  if (at === undefined) return chosen(undefined);
  return chosen(at === 'newest' ? { by: 'newest' } : { by: 'wall', value: at });
}

export function declareBackup(program: Command): void {
  const backup = program
    .command('backup')
    .description('Check the continuous backup and its archive: s3://BUCKET/PREFIX or a directory.');

  backup
    .command('status')
    .description('Show how much would be lost now, and how far back the backup reaches.')
    .addOption(adminOption())
    .addOption(outputOption())
    .action(async ({ admin, json }: AdminFlags) => {
      const { printBackupStatus } = await import('../commands/backup/status.ts');
      await printBackupStatus(admin, json === true);
    });

  backup
    .command('list <archive>')
    .description('Show what can be restored, the gaps, and large deletions with their times.')
    .addOption(clusterOption())
    .addOption(outputOption())
    .action(async (place: string, flags: PointFlags) => {
      const { listArchive } = await import('../commands/backup/list.ts');
      await listArchive(place, archiveFlags(flags), flags.json === true);
    });

  const verify = backup
    .command('verify <archive>')
    .description(
      'Restore the whole archive, or one point, into a temporary directory, and compare the ' +
        'state hashes that the cluster recorded.',
    );
  withPointOptions(verify)
    .addOption(outputOption())
    .action(async (place: string, flags: PointFlags) => {
      const { verifyArchive } = await import('../commands/backup/verify.ts');
      await verifyArchive(place, archiveFlags(flags), flags.json === true);
    });

  backup
    .command('keygen <file>')
    .description('Write a new secret key for backups to a file, and print its public key.')
    .addOption(outputOption())
    .action(async (file: string, { json }: OutputFlags) => {
      const { writeKeyFile } = await import('../commands/backup/keys.ts');
      await writeKeyFile(expandHome(file), json === true);
    });

  // Set last, so that the subcommands do not inherit it.
  backup.showHelpAfterError('To restore an archive, use `lockstep snapshot restore`.');
}
