// One alarm for each kind of trouble, about the first job or group that has it.
import { PART } from '@lockstep/controller';
import { toByteString, utf8Bytes } from '@lockstep/model';
import { abbreviated, commandLine, named, rangesText, type Word } from '@lockstep/model/names';
import { keyBytes } from '@lockstep/replica';
import type { Alarm } from '../api.ts';
import { excerpt } from '../bridges/places.ts';
import type { JobView } from './api.ts';
import { showCommand, utc } from './control.ts';
import type { GroupHealth, JobTrouble, Survey } from './survey.ts';

type Finding = Omit<Alarm, 'level'>;

const PARTITIONS_SHOWN = 10;

const shown = (name: string): string => excerpt(keyBytes(name));
const text = (given: string): string => excerpt(toByteString(utf8Bytes(given)));
const word = (name: string): Word => named(abbreviated(name));
const show = (name: string): string => showCommand(abbreviated(name));
const groups = (name: string): string => commandLine`lockstep groups ${word(name)}`;
const because = (error: string | undefined): string => (error ? `: ${text(error)}` : '');
const retire = (key: string): string =>
  `If it is no longer used, run \`${commandLine`lockstep del ${word(key)}`}\`.`;

function instanceRemedy({ name, instances }: JobView): string {
  if (instances.length > 0) return 'All are drained. `lockstep drain` lists the drains.';
  return `Start an instance. ${retire(`${name}.job/${PART.record}`)}`;
}

function overdue(job: JobView): Finding {
  const { name, next, run, holder, instances } = job;
  const late = `The job ${shown(name)} has not begun its run for ${utc(run?.due ?? next)}`;
  const alarm = { id: 'job-overdue', command: show(name) };
  if (holder) {
    const remedy = 'Wait for that holder, or end it. If it hangs, release the lock.';
    const command = commandLine`lockstep inspect ${word(name)}`;
    return { ...alarm, reason: `${late}: ${text(holder.owner)} holds its lock.`, remedy, command };
  }
  if (instances.every(({ isDrained }) => isDrained)) {
    return { ...alarm, reason: `${late}: no instance runs it.`, remedy: instanceRemedy(job) };
  }
  return { ...alarm, reason: `${late}.`, remedy: "Read its instances' logs: they do not begin." };
}

function failed({ name, run, last }: JobView): Finding {
  const hasEnded = last?.outcome === 'failed' || last?.outcome === 'abandoned';
  const { due, error, exitCode } = hasEnded ? last : run!;
  const cause = because(error) || (exitCode === undefined ? '' : `: exit code ${exitCode}`);
  const again = commandLine`lockstep jobs run ${word(name)} --due ${utc(due)}`;
  const what = hasEnded ? 'gave up' : 'keeps failing';
  return {
    id: 'job-failed',
    reason: `The job ${shown(name)} ${what} its run for ${utc(due)}${cause}.`,
    remedy: `Fix the cause${hasEnded ? `, and run \`${again}\`` : ''}. A success clears this.`,
    command: show(name),
  };
}

function longRunning({ name, run, usualMs }: JobView): Finding {
  const usual =
    usualMs === undefined ? '' : ` It usually needs up to ${Math.ceil(usualMs / 1000)} s.`;
  const since = `${text(run!.owner)} since ${utc(run!.startedAt)}`;
  return {
    id: 'job-long-running',
    reason: `The job ${shown(name)} has been running on ${since}.${usual}`,
    remedy: `If it hangs, run \`${commandLine`lockstep jobs stop ${word(name)}`}\`.`,
    command: show(name),
  };
}

function skipped({ name, gap }: JobView): Finding {
  const [from, to] = [utc(gap!.from), utc(gap!.to)];
  const run = commandLine`lockstep jobs run ${word(name)} --from ${from} --to ${to}`;
  const dismiss = commandLine`lockstep jobs reset ${word(name)}`;
  return {
    id: 'job-gap',
    reason: `A restore has skipped the times of the job ${shown(name)} from ${from} to ${to}.`,
    remedy: `They may have run after the backup. Run them with \`${run}\`, or else \`${dismiss}\`.`,
    command: show(name),
  };
}

function unserved(job: JobView): Finding {
  const { name, run, next } = job;
  return {
    id: 'job-no-instance',
    reason: `No instance can run the job ${shown(name)}, due at ${utc(run?.due ?? next)}.`,
    remedy: instanceRemedy(job),
    command: show(name),
  };
}

const OF_JOBS: Readonly<Record<JobTrouble, (job: JobView) => Finding>> = {
  overdue,
  failed,
  'long-running': longRunning,
  gap: skipped,
  ahead: ({ name, next }) => ({
    id: 'job-ahead',
    reason: `The job ${shown(name)} is recorded as done until ${utc(next)}.`,
    remedy: 'The clock of a member, or of an instance of 0.11.0, was wrong. Correct it first.',
    command: commandLine`lockstep jobs reset ${word(name)}`,
  }),
  'no-instance': unserved,
};

function unheldRemedy({ name, instances, drained }: GroupHealth): string {
  if (instances === 0) return `Start an instance. ${retire(`${name}.group/${PART.plan}`)}`;
  if (drained === instances) return 'All instances are drained. `lockstep drain` lists the drains.';
  return 'Check the state and the error of each instance.';
}

function unheld(group: GroupHealth): Finding {
  const { name, partitions, unheld: count } = group;
  return {
    id: 'partition-unheld',
    reason: `In ${shown(name)}, ${count} of ${partitions} partitions have no holder.`,
    remedy: unheldRemedy(group),
    command: groups(name),
  };
}

function failing({ name, failing: all, error }: GroupHealth): Finding {
  const which = rangesText(all.slice(0, PARTITIONS_SHOWN));
  const list = all.length > PARTITIONS_SHOWN ? `${which}, …` : which;
  const what = `${all.length === 1 ? 'partition' : 'partitions'} ${list}`;
  return {
    id: 'partition-failing',
    reason: `In ${shown(name)}, the work on ${what} fails wherever it is tried${because(error)}.`,
    remedy: 'Fix the data or the code. The work is tried again by itself.',
    command: groups(name),
  };
}

const sick = ({ name, sick: [first] }: GroupHealth): Finding => ({
  id: 'instance-sick',
  reason: `In ${shown(name)}, all work of ${text(first!.owner)} fails${because(first!.error)}.`,
  remedy: 'Check its settings and its log. Healthy instances take over its partitions.',
  command: groups(name),
});

function about<T>(all: readonly T[], findingOf: (one: T) => Finding): Alarm[] {
  if (all.length === 0) return [];
  const finding = findingOf(all[0]!);
  const more = all.length === 1 ? '' : ` The same applies to ${all.length - 1} more.`;
  return [{ ...finding, level: 'warning', reason: finding.reason + more }];
}

export function workAlarms(survey: Survey): Alarm[] {
  const troubled = [...survey.jobs.values()].filter(({ troubles }) => troubles.length > 0);
  const all = [...survey.groups.values()];
  return [
    ...Object.entries(OF_JOBS).flatMap(([trouble, findingOf]) =>
      about(
        troubled.filter(({ troubles }) => troubles.includes(trouble as JobTrouble)),
        ({ view }) => findingOf(view),
      ),
    ),
    ...about(
      all.filter((one) => one.unheld > 0),
      unheld,
    ),
    ...about(
      all.filter((one) => one.failing.length > 0),
      failing,
    ),
    ...about(
      all.filter((one) => one.sick.length > 0),
      sick,
    ),
  ];
}
