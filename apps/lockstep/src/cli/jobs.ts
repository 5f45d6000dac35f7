// The commands of the person on call for jobs and groups.
import type { JobAction } from '@lockstep/admin/api';
import { type Command, Option as Flag } from 'commander';
import { withNames } from './names.ts';
import { type AdminFlags, adminOption, outputOption, reasonOption } from './shared-flags.ts';
import { printAssumed, type TypedTime, typedTimeOf } from './time.ts';
import { wholeNumber } from './values.ts';

type Times = Partial<Record<'due' | 'from' | 'to', TypedTime>>;
type DrainFlags = AdminFlags & { readonly prefix?: string };

const asking = (command: Command, description: string): Command =>
  command.description(description).addOption(adminOption()).addOption(outputOption());

const time = (flag: string, doc: string): Flag =>
  new Flag(`${flag} <time>`, doc).argParser((text) => typedTimeOf(text));

/** A bare date ends at midnight, which for today is still to come. Without an end, it is now. */
function endOf(to: TypedTime | undefined): number | undefined {
  return to && to.from <= Date.now() && Date.now() < to.until ? undefined : to?.until;
}

function declareJobs(program: Command): void {
  const jobs = program
    .command('jobs')
    .description('List, run, pause and stop scheduled jobs. Without a command, it lists them.');
  const list = withNames(jobs.command('list [prefix]', { isDefault: true }));
  asking(list, 'List the scheduled jobs with their state, last run, holder and next time.').action(
    async (prefix: string | undefined, flags: AdminFlags) => {
      const { printJobs } = await import('../commands/work/jobs.ts');
      await printJobs(prefix, flags);
    },
  );
  asking(withNames(jobs.command('show <name>')), "Show a job's state, instances and attempts.")
    .option('--limit <n>', 'Show the newest n attempts. JSON has all.', wholeNumber(1, 100), 10)
    .action(async (name: string, flags: AdminFlags & { limit: number }) => {
      const { showJob } = await import('../commands/work/jobs.ts');
      await showJob(name, flags);
    });

  const declareAction = (action: JobAction['action'], description: string): Command =>
    asking(withNames(jobs.command(`${action} <name>`)), description)
      .addOption(reasonOption())
      .action(async (name: string, { due, from, to, ...flags }: AdminFlags & Times, command) => {
        if (to && !from) command.error("error: option '--to <time>' needs '--from <time>'");
        printAssumed(due, from, to);
        const times = { due: due?.from, from: from?.from, to: endOf(to) };
        const { actOnJob } = await import('../commands/work/jobs.ts');
        await actOnJob({ action, name, ...times }, flags);
      });
  declareAction('run', 'Run a job now, or for past times. It never runs beside another run.')
    .addOption(
      time('--due', 'Run for this due time, such as 2030-01-31T02:30Z.').conflicts(['from', 'to']),
    )
    .addOption(time('--from', 'Run for each due time from this one on, such as 3d or 2030-01-29.'))
    .addOption(time('--to', 'The end of --from, included. Default: now.'));
  declareAction('pause', 'Begin no scheduled run or retry. A run that has begun goes on.');
  declareAction('resume', 'End a pause. The policy for missed times then applies.');
  declareAction(
    'stop',
    'End the unfinished run for good, and drop the waiting requests.',
  ).addOption(time('--due', 'Stop only the run for this due time, and keep the requests.'));
  declareAction('reset', 'Repair a job that a wrong clock put ahead, or dismiss skipped times.');
}

function declareDrains(program: Command): void {
  const declare = (usage: string, description: string): Command =>
    asking(
      withNames(program.command(usage), { argument: 'none', options: ['prefix'] }),
      description,
    )
      .option('--prefix <text>', 'Only the jobs and groups whose names begin with this.')
      .addOption(reasonOption());
  declare('drain [who]', 'Give an instance no more runs or partitions, or list the drains.')
    .addHelpText(
      'after',
      `
Name an owner such as web-1:412, a host such as web-1, or a group's named instance. A run that has
begun goes on. The command shows what is still held, and so does \`lockstep drain\` later.`,
    )
    .action(async (who: string | undefined, flags: DrainFlags) => {
      const { actOnDrain, printDrains } = await import('../commands/work/drains.ts');
      await (who === undefined ? printDrains(flags) : actOnDrain('drain', who, flags));
    });
  declare('undrain <who>', 'Let a drained instance work again.').action(
    async (who: string, flags: DrainFlags) => {
      const { actOnDrain } = await import('../commands/work/drains.ts');
      await actOnDrain('undrain', who, flags);
    },
  );
}

export function declareOnCall(program: Command): void {
  declareJobs(program);
  const groups = withNames(program.command('groups [prefix]'));
  asking(groups, 'List the groups that share work, with their instances and partitions.').action(
    async (prefix: string | undefined, flags: AdminFlags) => {
      const { printGroups } = await import('../commands/work/groups.ts');
      await printGroups(prefix, flags);
    },
  );
  declareDrains(program);
}
