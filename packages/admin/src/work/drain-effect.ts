// What a drain does to the jobs and groups under its prefix, and what the drained still hold.
import { type Drain, type Folder, isDrainedBy, nameOf } from '@lockstep/controller';
import type { ByteString, Sliced } from '@lockstep/model';
import { keyText } from '@lockstep/replica';
import { type GroupFacts, groupFactsOf } from './group-facts.ts';
import { groupView } from './group-view.ts';
import { holderOf, jobFactsOf } from './job-facts.ts';
import { foldersOf, type WorkSource } from './source.ts';

interface Party {
  readonly owner: string;
  readonly instance?: string | undefined;
}

interface Holder extends Party {
  readonly held: number;
}

/** Each group's holders, so that a list of many drains reads a group's locks only once. */
export type Holders = Map<Folder, readonly Holder[]>;

export interface Effect {
  /** These three are as in `DrainView`. */
  matches: number;
  readonly jobs: string[];
  readonly groups: { name: string; held: number }[];
  /** It matches an instance that will go on working. */
  isIgnored: boolean;
  /** Another drain matches one of the same instances. */
  isShadowed: boolean;
  /** The jobs and groups in which it matches an instance, and all instances are drained. */
  readonly stranded: ByteString[];
}

/** An instance that is stopping has no offer, but still has locks. Only its seat has its name. */
function* holdersIn(source: WorkSource, { folder, seats }: GroupFacts): Sliced<Holder[]> {
  const { instances = [], otherHolders = [] } = (yield* groupView(source, folder)) ?? {};
  const seated = new Map<number, string>();
  for (const [name, { partitions }] of otherHolders.length > 0 ? seats : []) {
    for (const partition of partitions) seated.set(partition, name);
    yield;
  }
  const stopping = otherHolders.map((one) => ({ ...one, name: seated.get(one.held[0]!) }));
  return [...instances, ...stopping].map(({ owner, name, held }) => ({
    owner,
    instance: name,
    held: held.length,
  }));
}

export function* effectOf(source: WorkSource, drain: Drain, known: Holders): Sliced<Effect> {
  const { who, prefix } = drain;
  const isCovered = (folder: Folder): boolean => folder.startsWith(prefix);
  const others = source
    .index()
    .drains()
    .filter((one) => one.who !== who || one.prefix !== prefix);
  const effect: Effect = {
    matches: 0,
    jobs: [],
    groups: [],
    isIgnored: false,
    isShadowed: false,
    stranded: [],
  };
  /** Returns whether the drain matches one of these live instances. */
  function noteInstances(folder: Folder, live: readonly Party[]): boolean {
    const isMatch = (one: Party): boolean => isDrainedBy(drain, folder, one);
    const hasOther = (one: Party): boolean => others.some((by) => isDrainedBy(by, folder, one));
    if (!live.some(isMatch)) return false;
    effect.matches++;
    effect.isShadowed ||= live.filter(isMatch).some(hasOther);
    if (live.every((one) => isMatch(one) || hasOther(one))) effect.stranded.push(nameOf(folder));
    return true;
  }

  for (const folder of foldersOf(source, 'job', isCovered)) {
    yield;
    const facts = jobFactsOf(source, folder);
    if (facts === undefined) continue;
    const isMatch = (one?: Party): boolean => one !== undefined && isDrainedBy(drain, folder, one);
    noteInstances(folder, [...facts.offers, ...facts.rivals]);
    effect.isIgnored ||= facts.rivals.some(isMatch) || (facts.isOld && isMatch(facts.record.last));
    if (isMatch(holderOf(source.keys(), facts))) effect.jobs.push(keyText(nameOf(folder)));
  }
  for (const folder of foldersOf(source, 'group', isCovered)) {
    yield;
    const facts = groupFactsOf(source, folder);
    if (facts === undefined) continue;
    const offers = facts.members.map(({ offer }) => offer);
    if (noteInstances(folder, offers)) effect.isIgnored ||= !offers.some(({ reports }) => reports);
    if (!known.has(folder)) known.set(folder, yield* holdersIn(source, facts));
    const matching = known.get(folder)!.filter((one) => isDrainedBy(drain, folder, one));
    const held = matching.reduce((sum, one) => sum + one.held, 0);
    if (held > 0) effect.groups.push({ name: keyText(nameOf(folder)), held });
  }
  return effect;
}
