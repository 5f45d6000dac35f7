// Drains: what each still holds, and `POST /api/drains`.
import {
  type Drain,
  drainKey,
  drainOf,
  FORMAT,
  folderOfKey,
  isDrainedBy,
  nameOf,
  noteIn,
  parse,
} from '@lockstep/controller';
import { type ByteString, type Sliced, toByteString, utf8Bytes } from '@lockstep/model';
import { commandLine, named, spellingOf } from '@lockstep/model/names';
import { caughtUp, keyBytes, keyText } from '@lockstep/replica';
import { excerpt } from '../bridges/places.ts';
import { checkWritable } from '../keys/key-access.ts';
import { inSlices } from '../replica-calls.ts';
import { type ApiCall, ApiError } from '../route.ts';
import { spaceOf } from '../tenants/tenant-scope.ts';
import { mayNotChange } from '../tenants/tenant-writes.ts';
import type { ActionResult, DrainView } from './api.ts';
import { checkFields, noteOf, OLD_LIBRARY, requireController, writeAudited } from './control.ts';
import { groupFactsOf } from './group-facts.ts';
import { groupView } from './group-view.ts';
import { holderOf, jobFactsOf } from './job-facts.ts';
import { foldersOf, type WorkSource } from './source.ts';

const LENGTH_MAX = 256;
/** The controller looks at every drain in every step. */
const DRAINS_MAX = 1000;

const bytesOf = (who: string): ByteString => toByteString(utf8Bytes(who));

export const keyOfDrain = ({ prefix, who }: Drain): ByteString => drainKey(prefix, bytesOf(who));

interface Effect extends Pick<DrainView, 'matches' | 'jobs' | 'groups'> {
  /** It matches an instance that will go on working. */
  readonly isIgnored: boolean;
}

function* effectOf(source: WorkSource, drain: Drain): Sliced<Effect> {
  const isCovered = (folder: string): boolean => folder.startsWith(drain.prefix);
  const jobs: string[] = [];
  const groups: { name: string; held: number }[] = [];
  let [matches, isIgnored] = [0, false];
  for (const folder of foldersOf(source, 'job', isCovered)) {
    yield;
    const facts = jobFactsOf(source, folder);
    if (facts === undefined) continue;
    const isMatch = (one?: { readonly owner: string }): boolean =>
      one !== undefined && isDrainedBy(drain, folder, one);
    if (facts.offers.some(isMatch) || facts.rivals.some(isMatch)) matches++;
    isIgnored ||= facts.rivals.some(isMatch) || (facts.isOld && isMatch(facts.record.last));
    if (isMatch(holderOf(source.keys(), facts))) jobs.push(keyText(nameOf(folder)));
  }
  for (const folder of foldersOf(source, 'group', isCovered)) {
    yield;
    const members = groupFactsOf(source, folder)?.members ?? [];
    const matching = members.filter(({ offer }) => isDrainedBy(drain, folder, offer));
    const view = matching.length > 0 && (yield* groupView(source, folder));
    if (!view) continue;
    matches++;
    isIgnored ||= !members.some(({ offer }) => offer.reports);
    const held = view.instances
      .filter(({ id }) => matching.some(({ offer }) => offer.id === id))
      .reduce((sum, one) => sum + one.held.length, 0);
    if (held > 0) groups.push({ name: view.name, held });
  }
  return { matches, jobs, groups, isIgnored };
}

export function* drainView(source: WorkSource, drain: Drain): Sliced<DrainView> {
  const note = noteIn(parse(source.keys().get(keyOfDrain(drain))?.value) ?? {});
  const { matches, jobs, groups } = yield* effectOf(source, drain);
  return { who: drain.who, prefix: keyText(drain.prefix), ...note, matches, jobs, groups };
}

function drainsAskedFor({ store }: WorkSource, { body, tenant }: ApiCall): Drain[] {
  const { who, prefix = '' } = body;
  if (typeof who !== 'string' || who === '' || who.length > LENGTH_MAX || !who.isWellFormed()) {
    const hint = 'name an owner, a host or an instance, as `lockstep groups` shows them';
    throw new ApiError(400, `who must have 1 to ${LENGTH_MAX} characters`, hint);
  }
  if (typeof prefix !== 'string' || prefix.length > LENGTH_MAX) {
    throw new ApiError(400, `prefix must be a string of at most ${LENGTH_MAX} characters`);
  }
  const prefixes =
    tenant && prefix === ''
      ? tenant.rights().prefixes('write', spaceOf(store)!)
      : [keyBytes(prefix)];
  if (tenant && prefixes.length === 0) throw mayNotChange(tenant, 'any job or group');
  return prefixes.map((one) => {
    const drain = { prefix: one, who };
    const key = keyOfDrain(drain);
    if (tenant) checkWritable(tenant, store, key);
    if (drainOf(key)?.prefix === one && folderOfKey(key) === undefined) return drain;
    throw new ApiError(400, `${excerpt(key)} cannot be the key of a drain`, 'check the two names');
  });
}

async function warningOf(
  source: WorkSource,
  call: ApiCall,
  drains: readonly Drain[],
): Promise<string | undefined> {
  const effects: Effect[] = [];
  for (const drain of drains) effects.push(await inSlices(call, effectOf(source, drain)));
  if (effects.some(({ isIgnored }) => isIgnored)) {
    return `It has ${OLD_LIBRARY}, for some of its work. Stop it instead.`;
  }
  if (effects.some(({ matches }) => matches > 0)) return undefined;
  return 'No live instance has that owner, host or name. The drain applies when one starts.';
}

export async function actOnDrain(source: WorkSource, call: ApiCall): Promise<ActionResult> {
  const { action } = call.body;
  if (action !== 'drain' && action !== 'undrain') {
    throw new ApiError(400, 'action must be drain or undrain');
  }
  checkFields(call, ['who', 'prefix']);
  const drains = drainsAskedFor(source, call);
  const { who } = drains[0]!;
  const shown = excerpt(bytesOf(who));
  await caughtUp(source.replica);
  requireController(source);
  const isDrain = action === 'drain';
  const open = drains.filter((one) => isDrain !== Boolean(source.keys().get(keyOfDrain(one))));
  const listing = '`lockstep drain` lists the drains and their prefixes';
  if (open.length === 0) {
    throw new ApiError(409, `${shown} is ${isDrain ? 'already' : 'not'} drained`, listing);
  }
  const existing = source.index().drains();
  const own = existing.filter(({ prefix }) => !call.tenant || drains[0]!.prefix === prefix);
  if (isDrain && own.length >= DRAINS_MAX) {
    throw new ApiError(429, `there are already ${DRAINS_MAX} drains`, listing);
  }
  const note = { format: FORMAT, ...noteOf(call, source.now().wall) };
  const value = isDrain ? utf8Bytes(JSON.stringify(note)) : undefined;
  for (const drain of open) {
    const subject = drain.prefix === '' ? who : `${who} under ${keyText(drain.prefix)}`;
    // A conflict means that another caller has just made the same drain.
    const write = { key: keyOfDrain(drain), value, ifRevision: isDrain ? 0 : undefined };
    await writeAudited(source, call, { action, subject }, write);
  }
  if (!isDrain) return { message: `${shown} gets work again.` };
  const word = named(spellingOf(who));
  const undo = call.body.prefix
    ? commandLine`lockstep undrain ${word} --prefix ${named(keyText(drains[0]!.prefix))}`
    : commandLine`lockstep undrain ${word}`;
  return {
    message: `${shown} gets no more work until \`${undo}\`.`,
    warning: await warningOf(source, call, drains),
  };
}
