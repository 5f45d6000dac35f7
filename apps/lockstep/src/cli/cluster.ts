import type { Command } from 'commander';
import {
  type AdminFlags,
  adminOption,
  outputOption,
  reasonOption,
  typedConnectionFlags,
} from './shared-flags.ts';

export function declareCluster(program: Command): void {
  program
    .command('status')
    .description('Show the role, term, applied index, state hash and health of every member.')
    .addOption(adminOption())
    .addOption(outputOption())
    .action(async ({ admin, json }: AdminFlags) => {
      const { printStatus } = await import('../commands/status.ts');
      await printStatus(admin, json === true);
    });

  program
    .command('doctor')
    .description('Check the cluster, and print each problem with its cause and the next command.')
    .addOption(adminOption())
    .addOption(outputOption())
    .addHelpText(
      'after',
      '\nThe exit code is 0 without findings, 4 with only warnings, 1 with errors.',
    )
    .action(async ({ admin, json }: AdminFlags, command: Command) => {
      const { runDoctor } = await import('../commands/doctor.ts');
      process.exitCode = await runDoctor({
        admin,
        guessed: command.getOptionValueSource('admin') === 'default',
        connectionFlags: typedConnectionFlags(command),
        json: json === true,
      });
    });

  program
    .command('option [name] [value]')
    .description('List the cluster options, show one, or set one for all members.')
    .addOption(adminOption())
    .addOption(reasonOption())
    .addOption(outputOption())
    .action(async (name: string | undefined, value: string | undefined, flags: AdminFlags) => {
      const { changeOption, printOptions } = await import('../commands/option.ts');
      return name === undefined || value === undefined
        ? printOptions(flags.admin, name, flags.json === true)
        : changeOption(flags.admin, name, value, flags);
    });
}
