import { setTimeout as sleep } from 'node:timers/promises';
import { mergeLeaderEvents } from '@lockstep/admin';
import type { History, Hold, HoldEnd } from '@lockstep/admin/api';
import { printable } from '@lockstep/model';
import { shownName } from '@lockstep/model/names';
import { askAny, pathWith } from '../../client/admin-client.ts';
import { exitWhenOutputCloses, formatMs, printJson } from '../../client/output.ts';
import { addressOf, namesOf } from '../../client/who.ts';
import { formerLockOf, workNamed } from '../work/list.ts';
import { printWorkNotes } from '../work/lock-notes.ts';

const POLL_MS = 1000;
const FOLLOW_LIMIT = 1000;
/** Each poll asks again for this much time, because the members' clocks differ. */
const OVERLAP_MS = 60_000;
const FAILING_MS_MAX = 60_000;
/** The user's clock may be this far ahead of the member's. */
const SKEW_MS = 5000;
const NEAR_MS = 10_000;

export interface HistoryFlags {
  readonly admin: readonly string[];
  readonly json?: boolean;
  readonly protocol?: string;
  readonly at?: number;
  readonly since?: number | undefined;
  readonly until?: number | undefined;
  readonly token?: number;
  readonly holder?: string;
  readonly before?: string;
  readonly lost?: true;
  readonly limit: number;
  readonly follow?: true;
}

type Ask = (more?: Record<string, number>) => Promise<History>;

export async function showHistory(name: string | undefined, flags: HistoryFlags): Promise<void> {
  const { admin, json, protocol, at, since, until, token, holder, lost, limit, before } = flags;
  let locks = name?.endsWith('*') ? { prefix: name.slice(0, -1) } : { name };
  const query = { protocol, at, since, until, token, holder, lost: lost && 1, limit, before };
  const ask: Ask = (more) =>
    askAny<History>(admin, pathWith('/api/history', { ...locks, ...query, ...more }));
  if (flags.follow) exitWhenOutputCloses();
  let first = await ask();
  const work = locks.name === undefined ? {} : await workNamed(admin, locks.name);
  const former = formerLockOf(work);
  if (first.holds.length === 0 && (former || work.group)) {
    locks = former ? { name: former } : { prefix: `${name}.partition/` };
    first = await ask();
  }
  if (!json) printWorkNotes(work);
  const start = at ?? since ?? 0;
  if (start > first.at + SKEW_MS) {
    const now = `The member's time is ${timeText(first.at)}.`;
    console.error(`lockstep: ${timeText(start)} is in the future. ${now} Check the date and zone.`);
  }
  if (json) printJson(first);
  else {
    const events = (name ?? token ?? holder) === undefined ? first.events : eventsNear(first, at);
    printTimeline({ ...first, events });
    const hidden = first.events.length - events.length;
    if (hidden > 0)
      console.log(`Left out ${hidden} of the cluster's events. \`lockstep history\` shows all.`);
    if (first.more)
      console.error(printable(`lockstep: for older holds, add --before ${first.next}`));
    else if (first.holds.length === 0 && !flags.follow) printNoMatch(first, at);
  }
  if (flags.follow) await follow(ask, first, flags);
}

/** The events that may explain a lost hold or the time that was asked for, or endanger a hold. */
function eventsNear({ events, holds }: History, asked: number | undefined): History['events'] {
  const periods = holds.flatMap(({ end }) =>
    end && end.kind !== 'released' ? { from: end.lastRenewedAt ?? end.at, until: end.at } : [],
  );
  if (asked !== undefined) periods.push({ from: asked, until: asked });
  const heldSince = Math.min(...holds.flatMap(({ end, grantedAt = 0 }) => (end ? [] : grantedAt)));
  return events.filter(
    ({ at, kind }) =>
      (kind === 'quorum' && at >= heldSince) ||
      periods.some(({ from, until }) => from - NEAR_MS <= at && at <= until + NEAR_MS),
  );
}

/** An empty answer must not read as proof that the lock was free. */
function printNoMatch({ gaps }: History, at: number | undefined): void {
  console.log('No recorded hold matches.');
  if (gaps.length > 0) console.log('The history is incomplete: see the gap lines above.');
  if (at === undefined) return;
  const range = `--since ${timeText(Math.max(0, at - 60_000))} --until ${timeText(at + 60_000)}`;
  console.log(`--at means exactly ${timeText(at)}. For a minute either side, use ${range}`);
}

const holdId = ({ protocol, name, holder, token, grantedAt }: Hold): string =>
  JSON.stringify([protocol, name, holder, token, grantedAt]);

/** Polls by revision, so it continues at any member. */
async function follow(ask: Ask, first: History, { json, since = 0 }: HistoryFlags): Promise<never> {
  for (let last = first, after = first.revision ?? 0, answeredMs = performance.now(); ;) {
    await sleep(POLL_MS);
    const from = Math.max(since, last.at - OVERLAP_MS);
    const next = await ask({ after, since: from, limit: FOLLOW_LIMIT }).catch((error) => {
      if (performance.now() - answeredMs > FAILING_MS_MAX) throw error;
    });
    if (next === undefined) continue;
    const added = <T>(of: (history: History) => readonly T[], id: (one: T) => string): T[] => {
      const known = new Set(of(last).map(id));
      return of(next).filter((one) => !known.has(id(one)));
    };
    const news = {
      holds: added(
        ({ holds }) => holds,
        (hold) => `${holdId(hold)} ${hold.end?.kind}`,
      ),
      events: mergeLeaderEvents(
        added(({ events }) => events, JSON.stringify),
        last.events,
      ),
      gaps: added(
        ({ gaps }) => gaps,
        ({ from, reason }) => `${from} ${reason}`,
      ),
      missing: added(
        ({ missing }) => missing,
        ({ member }) => member,
      ),
    };
    if (!json)
      printTimeline(
        news,
        (hold) =>
          (hold.grantRevision ?? 0) > after &&
          !last.holds.some((one) => one.token === hold.token && holdId(one) === holdId(hold)),
      );
    else if (Object.values(news).some((list) => list.length > 0)) printJson({ ...next, ...news });
    if (next.more)
      console.error(`lockstep: skipped some holds, as over ${FOLLOW_LIMIT} changed at once`);
    // A member that did not answer this time will report its events again.
    last = { ...next, events: [...last.events, ...news.events].filter(({ at }) => at >= from) };
    after = Math.max(after, next.revision ?? 0);
    answeredMs = performance.now();
  }
}

const timeText = (at: number): string => new Date(at).toISOString();

type Line = readonly [at: number, revision: number, kind: string, text: string];

function printTimeline(
  { holds, events, gaps, missing }: Pick<History, 'holds' | 'events' | 'gaps' | 'missing'>,
  showsGrant: (hold: Hold) => boolean = () => true,
): void {
  const lines: Line[] = [
    ...gaps.map(
      ({ from, until, reason }): Line => [from, 0, 'gap', `until ${timeText(until)}: ${reason}`],
    ),
    ...events.map(({ at, kind, member, text }): Line => [at, 0, kind, `${member}: ${text}`]),
    ...holds.flatMap((hold) => [
      ...(showsGrant(hold) ? [grantLine(hold)] : []),
      ...(hold.end ? [endLine(hold, hold.end)] : []),
    ]),
  ];
  for (const [at, , kind, text] of lines.sort((a, b) => a[0] - b[0] || a[1] - b[1])) {
    console.log(
      printable(`${(at > 0 ? timeText(at) : 'earlier').padEnd(24)}  ${kind.padEnd(14)}  ${text}`),
    );
  }
  for (const { member, reason } of missing) {
    console.error(
      printable(
        `lockstep: ${member} ${reason}, so its events and its clients' addresses are not shown`,
      ),
    );
  }
}

function holdText(
  { name, ownName = name, protocol, identifier, holder, token }: Hold,
  details: readonly unknown[],
): string {
  const who = identifier === undefined ? holder : `${identifier} (${holder})`;
  return [`${shownName(ownName)} (${protocol}): ${who}`, `token ${token}`, ...details]
    .filter(Boolean)
    .join(', ');
}

function grantLine(hold: Hold): Line {
  const { grantedAt = 0, grantRevision = 0, queuedAt, client } = hold;
  const from = client ? [`from ${addressOf(client)} via ${client.member}`, ...namesOf(client)] : [];
  const waited = queuedAt && `waited ${formatMs(grantedAt - queuedAt)}`;
  return [
    grantedAt,
    grantRevision,
    'granted',
    holdText(hold, [waited, ...from, !hold.end && 'still held']),
  ];
}

function endLine(
  hold: Hold,
  { kind, at, revision = Infinity, lastRenewedAt, by, reason }: HoldEnd,
): Line {
  const isRecorded = kind !== 'unknown' && kind !== 'undone';
  const details = [
    isRecorded && hold.grantedAt && `held ${formatMs(Math.max(0, at - hold.grantedAt))}`,
    kind === 'unknown' && !reason && 'its end is not on record',
    kind === 'undone' && 'a restore undid its grant',
    lastRenewedAt && `last renewed ${timeText(lastRenewedAt)}`,
    by && `by ${by}`,
    reason && `reason: ${reason}`,
  ];
  return [at, revision, kind, holdText(hold, details)];
}
