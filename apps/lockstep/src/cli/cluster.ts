import type { Command } from 'commander';
import { type AdminFlags, adminOption, outputOption } from './shared-flags.ts';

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
    .command('option [name] [value]')
    .description('List the cluster options, show one, or set one for all members.')
    .addOption(adminOption())
    .addOption(outputOption())
    .action(async (name: string | undefined, value: string | undefined, flags: AdminFlags) => {
      const { changeOption, printOptions } = await import('../commands/option.ts');
      return name === undefined || value === undefined
        ? printOptions(flags.admin, name, flags.json === true)
        : changeOption(flags.admin, name, value);
    });
}
