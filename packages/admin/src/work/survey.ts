// Finds the jobs and groups that need an operator.
import { type Folder, nameOf } from '@lockstep/controller';
import type { Sliced } from '@lockstep/model';
import { keyText } from '@lockstep/replica';
import type { JobView } from './api.ts';
import { errorOf, groupFactsOf, holdingsOf, verdictOn } from './group-facts.ts';
import { GRACE_MS, jobView } from './job-view.ts';
import { foldersOf, type WorkSource } from './source.ts';

export type JobTrouble = 'overdue' | 'ahead' | 'long-running' | 'no-instance' | 'failed' | 'gap';

export interface JobHealth {
  readonly view: JobView;
  readonly troubles: readonly JobTrouble[];
}

export interface GroupHealth {
  readonly name: string;
  readonly partitions: number;
  readonly instances: number;
  readonly drained: number;
  readonly held: Uint16Array;
  /** How many partitions have had no holder since the survey before, so a move does not count. */
  readonly unheld: number;
  readonly failing: readonly number[];
  readonly error: string | undefined;
  readonly sick: readonly { readonly owner: string; readonly error: string | undefined }[];
}

export interface Survey {
  readonly jobs: ReadonlyMap<Folder, JobHealth>;
  readonly groups: ReadonlyMap<Folder, GroupHealth>;
}

export const NOTHING: Survey = { jobs: new Map(), groups: new Map() };

/** A run that fails again and again counts as failed once it delays the next one. */
function hasFailed({ last, run, next }: JobView, wall: number): boolean {
  if (run?.failures && wall > next + GRACE_MS) return true;
  return last?.outcome === 'failed' || last?.outcome === 'abandoned';
}

/** A state must last for two surveys, so that a restart raises nothing. A pause silences all. */
function troublesOf(view: JobView, before: JobView | undefined, wall: number): JobTrouble[] {
  const { state, paused, gap } = view;
  const troubles: JobTrouble[] = [];
  if (paused) return troubles;
  const isLate = state === 'overdue' || state === 'ahead' || state === 'long-running';
  if ((isLate || state === 'no-instance') && state === before?.state) troubles.push(state);
  if (hasFailed(view, wall)) troubles.push('failed');
  if (gap) troubles.push('gap');
  return troubles;
}

function* groupHealth(
  source: WorkSource,
  folder: Folder,
  before: GroupHealth | undefined,
): Sliced<GroupHealth | undefined> {
  const facts = groupFactsOf(source, folder);
  if (facts === undefined) return undefined;
  const { partitions, members, failed } = facts;
  const holdings = yield* holdingsOf(source, facts);
  // Work that returns soon is rarely seen with its lock. Work that fails soon is not served.
  const locked = source.index().takeLocked(folder);
  const served = new Uint8Array(partitions);
  for (const { offer, share } of members) {
    if (offer.reports) for (const one of share) served[one] = Number(locked.has(one));
  }
  for (const one of failed) served[one] = 0;
  yield;
  const held = Uint16Array.from(holdings.keys());
  for (const list of [held, before?.held ?? []]) for (const one of list) served[one] = 1;
  yield;
  const { states, failing } = verdictOn(facts, source.index().drains());
  return {
    name: keyText(nameOf(folder)),
    partitions,
    instances: members.length,
    drained: members.filter((member) => states.get(member) === 'drained').length,
    held,
    unheld: before?.partitions === partitions ? served.filter((one) => one === 0).length : 0,
    failing,
    error: members.find(({ report }) => report.failures.has(failing[0]!))?.report.error,
    sick: members
      .filter((member) => states.get(member) === 'sick')
      .map((member) => ({ owner: member.offer.owner, error: errorOf(member) })),
  };
}

export function* surveyWork(source: WorkSource, before: Survey): Sliced<Survey> {
  const [jobs, groups] = [new Map<Folder, JobHealth>(), new Map<Folder, GroupHealth>()];
  const [now, drains] = [source.now(), source.index().drains()];
  for (const folder of foldersOf(source, 'job')) {
    yield;
    const view = jobView(source, folder, now, drains);
    if (view === undefined) continue;
    jobs.set(folder, { view, troubles: troublesOf(view, before.jobs.get(folder)?.view, now.wall) });
  }
  for (const folder of foldersOf(source, 'group')) {
    yield;
    const health = yield* groupHealth(source, folder, before.groups.get(folder));
    if (health) groups.set(folder, health);
  }
  return { jobs, groups };
}
