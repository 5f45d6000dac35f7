// `lockstep jobs` and its commands.
import { setTimeout as sleep } from 'node:timers/promises';
import { utc } from '@lockstep/admin';
import type {
  AttemptView,
  JobAction,
  JobActionResult,
  JobDetails,
  JobRunView,
  JobView,
  OperatorNote,
} from '@lockstep/admin/api';
import { printable } from '@lockstep/model';
import { commandLine, named, scheduleText, shownName } from '@lockstep/model/names';
import { askAny, pathWith, sendAny } from '../../client/admin-client.ts';
import { formatMs, printJson } from '../../client/output.ts';
import { suggested } from '../../client/suggested-command.ts';
import { type Cell, cut, printTable, red, yellow } from '../../client/table.ts';
import { askForWork, type WorkFlags, workNamed } from './list.ts';
import { unlockCommand } from './lock-notes.ts';

/** For so long, `jobs stop` waits for the work to release the lock. */
const RELEASE_MS = 5000;
const POLL_MS = 100;
const CALM = ['waiting', 'starting', 'running'];

const toSecond = (at: number): string => utc(at - (at % 1000));

export const noteText = ({ by, at, reason }: OperatorNote): string =>
  `since ${toSecond(at)}, by ${by || 'a client'}${reason && `: ${reason}`}`;

function jobRow({ name, schedule, state, last, holder, next }: JobView): Cell[] {
  const outcome = last?.outcome ?? '-';
  return [
    shownName(name),
    scheduleText(schedule),
    CALM.includes(state) ? state : yellow(state),
    last ? utc(last.due) : '-',
    last && (outcome === 'failed' || outcome === 'abandoned')
      ? red(`${outcome} on ${last.owner}`)
      : outcome,
    holder?.owner ?? '-',
    utc(next),
  ];
}

export async function printJobs(prefix: string | undefined, flags: WorkFlags): Promise<void> {
  const { jobs } = await askForWork(flags.admin, { prefix, only: 'jobs' });
  const titles = ['state', 'last run', 'outcome', cut('holder'), 'next'];
  if (flags.json) printJson({ jobs });
  else if (jobs.length === 0) console.log('there are no jobs');
  else printTable([cut('job'), cut('schedule'), ...titles], jobs.map(jobRow));
}

function causeOf({ error, exitCode }: Pick<AttemptView, 'error' | 'exitCode'>): string {
  if (exitCode === undefined || new RegExp(`\\b${exitCode}\\b`).test(error ?? ''))
    return error ?? '';
  return `exit code ${exitCode}${error ? `: ${error}` : ''}`;
}

function runText(run: JobRunView): string {
  const { due, attempt, outcome, owner, startedAt, endedAt } = run;
  if (outcome === 'given') return `for ${utc(due)}: given to ${owner}, which has not begun`;
  const when = endedAt ? `at ${toSecond(endedAt)}` : `since ${toSecond(startedAt)}`;
  const where = attempt === 0 ? 'before it began' : `in attempt ${attempt} on ${owner}`;
  const cause = causeOf(run);
  return `for ${utc(due)}: ${outcome} ${where} ${when}${cause && `: ${cause}`}`;
}

function instancesText({ instances, isOld }: JobView): string {
  const owners = instances.map(
    (one) => one.owner + (one.isDrained ? ' (drained)' : one.isOld ? ' (0.11.0)' : ''),
  );
  return (
    owners.join(', ') || (isOld ? 'unknown: those of 0.11.0 show only while they run' : 'none')
  );
}

function summaryOf(job: JobDetails): [label: string, text: string | undefined][] {
  const { name, options, paused, run, last, holder, requests, gap, usualMs } = job;
  const limit = options?.timeLimit ? `, time limit ${formatMs(options.timeLimit)}` : '';
  const asked = requests.map((one) =>
    'due' in one ? utc(one.due) : `${utc(one.from)} to ${utc(one.to)}`,
  );
  return [
    ['job', shownName(name)],
    ['state', job.state],
    ['paused', paused && noteText(paused)],
    ['schedule', scheduleText(job.schedule)],
    ['options', options && `missed ${options.missed}, attempts ${options.attempts}${limit}`],
    ['next', utc(job.next)],
    ['instances', instancesText(job)],
    ['run', run && runText(run)],
    ['holder', holder && `${holder.owner} (token ${holder.token})`],
    ['last run', last && runText(last)],
    ['usually', usualMs === undefined ? undefined : `up to ${formatMs(usualMs)}`],
    ['requests', asked.join(', ')],
    ['skipped', gap && `by a restore: ${utc(gap.from)} to ${utc(gap.to)}`],
  ];
}

function attemptRow(one: AttemptView): Cell[] {
  const { due, attempt, outcome, owner, token, startedAt, endedAt, isManual } = one;
  return [
    utc(due) + (isManual ? ' (asked)' : ''),
    String(attempt),
    outcome === 'succeeded' ? outcome : (outcome === 'failed' ? red : yellow)(outcome),
    owner,
    String(token),
    toSecond(startedAt),
    formatMs(Math.max(0, endedAt - startedAt)),
    causeOf(one),
  ];
}

function nextSteps({ name, state, run, last, gap, paused }: JobView): [string, string][] {
  const job = named(name);
  const steps: [string, string][] = [];
  if (paused) steps.push(['resume it', commandLine`lockstep jobs resume ${job}`]);
  if (state === 'ahead') steps.push(['repair it', commandLine`lockstep jobs reset ${job}`]);
  if (run) steps.push(['stop the run', commandLine`lockstep jobs stop ${job}`]);
  else if (last && last.outcome !== 'succeeded') {
    steps.push(['run it again', commandLine`lockstep jobs run ${job} --due ${utc(last.due)}`]);
  }
  if (gap) {
    const range = commandLine`lockstep jobs run ${job} --from ${utc(gap.from)} --to ${utc(gap.to)}`;
    steps.push(['run the skipped times', range]);
    steps.push(['dismiss them', commandLine`lockstep jobs reset ${job}`]);
  }
  return steps;
}

export async function showJob(name: string, flags: WorkFlags & { limit: number }): Promise<void> {
  const job = await askAny<JobDetails>(flags.admin, pathWith('/api/job', { name }));
  if (flags.json) return printJson(job);
  for (const [label, text] of summaryOf(job)) {
    if (text) console.log(printable(`${label.padEnd(10)} ${text}`));
  }
  const attempts = job.history.slice(0, flags.limit);
  if (attempts.length > 0) {
    const titles = ['due', 'attempt', 'outcome', cut('instance'), 'token', 'started', 'took'];
    printTable([...titles, { title: 'error', ifTooWide: 'below' }], attempts.map(attemptRow));
  }
  const hidden = job.history.length - attempts.length;
  if (hidden > 0) console.log(`--limit ${job.history.length} shows ${hidden} more.`);
  const printed = attempts.find(({ outcome }) => outcome !== 'succeeded') ?? attempts[0];
  if (printed?.output) {
    console.log(`Output of attempt ${printed.attempt} for ${utc(printed.due)}:`);
    for (const line of printed.output.trimEnd().split(/\r?\n/)) console.log(printable(`  ${line}`));
  }
  for (const [aim, command] of nextSteps(job)) {
    console.log(printable(`To ${aim}: ${suggested(command)}`));
  }
}

/** Work that ignores the request to stop keeps the lock, and the next run waits for that. */
async function lockWarning(
  admin: readonly string[],
  { name, holder }: JobView,
): Promise<string | undefined> {
  if (holder === undefined) return undefined;
  for (const endAt = performance.now() + RELEASE_MS; performance.now() < endAt;) {
    await sleep(POLL_MS);
    const { job } = await workNamed(admin, name);
    if (job && job.holder?.token !== holder.token) return undefined;
  }
  const unlock = unlockCommand('etcd', holder.token, name);
  const step = `If its work hangs, end that process, or run: ${unlock}`;
  return `${holder.owner} still holds the job's lock, so no other run can begin. ${step}`;
}

export async function actOnJob(action: JobAction, flags: WorkFlags): Promise<void> {
  const { admin, json, reason } = flags;
  const result = await sendAny<JobActionResult>(admin, '/api/job', { ...action, reason });
  if (!json) console.log(printable(result.message));
  const isStop = action.action === 'stop';
  const warning = result.warning ?? (isStop ? await lockWarning(admin, result.job) : undefined);
  if (json) printJson({ ...result, warning });
  else if (warning) console.error(printable(`lockstep: ${warning}`));
}
