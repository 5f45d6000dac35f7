import { Argument, type Command } from 'commander';
import { expandHome } from '../settings/text-file.ts';
import { type AdminFlags, adminOption, outputOption, reasonOption } from './shared-flags.ts';

export function declareCluster(program: Command): void {
  program
    .command('status')
    .description('Show the role, term, applied index, state hash and health of every member.')
    .addOption(adminOption())
    .addOption(outputOption())
    .action(async ({ admin, json }: AdminFlags) => {
      const { printStatus } = await import('../commands/cluster/status.ts');
      await printStatus(admin, json === true);
    });

  program
    .command('doctor')
    .description('Check the cluster, and print each problem with its cause and the next command.')
    .addOption(adminOption())
    .option(
      '--data-dir <dir>',
      'Also report a request on which this member has stopped.',
      expandHome,
    )
    .addOption(outputOption())
    .addHelpText(
      'after',
      '\nThe exit code is 0 without findings, 4 with only warnings, 1 with errors.',
    )
    .action(
      async ({ admin, json, dataDir }: AdminFlags & { dataDir?: string }, command: Command) => {
        const { runDoctor } = await import('../commands/cluster/doctor/doctor.ts');
        process.exitCode = await runDoctor({
          dataDir,
          admin,
          guessed: command.getOptionValueSource('admin') === 'default',
          json: json === true,
        });
      },
    );

  program
    .command('console')
    .description("Print a link that logs in to a member's web console as an administrator.")
    .addOption(adminOption())
    .addOption(outputOption())
    .action(async ({ admin, json }: AdminFlags) => {
      const { printConsoleLink } = await import('../commands/cluster/console.ts');
      await printConsoleLink(admin, json === true);
    });

  program
    .command('probe')
    .description('Exit with 0 if a member passes a health check. For probes that cannot use TLS.')
    .addArgument(new Argument('<check>').choices(['livez', 'readyz', 'health']))
    .addOption(adminOption('Admin address of the member. Of several, the first is asked.'))
    .action(async (check: string, { admin }: AdminFlags) => {
      const { probe } = await import('../commands/cluster/probe.ts');
      await probe(admin[0]!, check);
    });

  program
    .command('option [name] [value]')
    .description('List the cluster options, show one, or set one for all members.')
    .addOption(adminOption())
    .addOption(reasonOption())
    .addOption(outputOption())
    .action(async (name: string | undefined, value: string | undefined, flags: AdminFlags) => {
      const { changeOption, printOptions } = await import('../commands/cluster/option.ts');
      return name === undefined || value === undefined
        ? printOptions(flags.admin, name, flags.json === true)
        : changeOption(flags.admin, name, value, flags);
    });
}
