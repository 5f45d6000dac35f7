// Drains: their list, and `POST /api/drains`.
import {
  type Drain,
  drainKey,
  drainOf,
  FORMAT,
  folderOfKey,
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
import { mayReadKey, spaceOf } from '../tenants/tenant-scope.ts';
import { mayNotChange } from '../tenants/tenant-writes.ts';
import type { ActionResult, DrainView } from './api.ts';
import { checkFields, noteOf, OLD_LIBRARY, requireController, writeAudited } from './control.ts';
import { type Effect, effectOf, type Holders } from './drain-effect.ts';
import type { WorkSource } from './source.ts';

const LENGTH_MAX = 256;
/** The controller looks at every drain in every step. */
const DRAINS_MAX = 1000;

const bytesOf = (who: string): ByteString => toByteString(utf8Bytes(who));

export const keyOfDrain = ({ prefix, who }: Drain): ByteString => drainKey(prefix, bytesOf(who));

export function* drainView(source: WorkSource, drain: Drain, known: Holders): Sliced<DrainView> {
  const note = noteIn(parse(source.keys().get(keyOfDrain(drain))?.value) ?? {});
  const { matches, jobs, groups } = yield* effectOf(source, drain, known);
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

/** The caller can see another drain with the same `who`, for some of the same jobs and groups. */
function hasRelative(source: WorkSource, call: ApiCall, ended: readonly Drain[]): boolean {
  const overlaps = (a: Drain, b: Drain): boolean =>
    a.who === b.who && (a.prefix.startsWith(b.prefix) || b.prefix.startsWith(a.prefix));
  const isSeen = ({ prefix }: Drain): boolean => mayReadKey(call.tenant, source.store, prefix);
  return source
    .index()
    .drains()
    .some((other) => ended.some((one) => overlaps(one, other)) && isSeen(other));
}

function warningOf(effects: readonly Effect[]): string | undefined {
  if (effects.some(({ isIgnored }) => isIgnored)) {
    return `It has ${OLD_LIBRARY}, for some of its work. Stop it instead.`;
  }
  const [first, ...more] = effects.flatMap(({ stranded }) => stranded);
  if (first !== undefined) {
    const names = excerpt(first) + (more.length > 0 ? ` and ${more.length} more` : '');
    return `No instance is left for ${names}. That work stops until another instance starts.`;
  }
  if (effects.some(({ matches, groups }) => matches + groups.length > 0)) return undefined;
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
  const effects: Effect[] = [];
  for (const one of drains) effects.push(await inSlices(call, effectOf(source, one, new Map())));
  if (!isDrain) {
    const isShadowed = effects.some((one) => one.isShadowed) || hasRelative(source, call, drains);
    if (!isShadowed) return { message: `${shown} gets work again.` };
    const warning = `Another drain still keeps work from it. ${listing}.`;
    return { message: `This drain of ${shown} has ended.`, warning };
  }
  const word = named(spellingOf(who));
  const undo = call.body.prefix
    ? commandLine`lockstep undrain ${word} --prefix ${named(keyText(drains[0]!.prefix))}`
    : commandLine`lockstep undrain ${word}`;
  return {
    message: `${shown} gets no more work until \`${undo}\`.`,
    warning: warningOf(effects),
  };
}
