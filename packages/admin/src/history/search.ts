// Answers a question from the journals of all members. Each may have a gap, and only the member
// that served a client knows its address. So all are asked which holds match, and then all are
// asked for their records of those holds.

import {
  commonGaps,
  type JournalRecord,
  NAME_LENGTH_MAX,
  type Span,
  storedName,
} from '@lockstep/journal';
import { paced } from '@lockstep/listener';
import { mapSliced, type Sliced } from '@lockstep/model';
import { memberName } from '@lockstep/replica';
import type { MissingMember } from '../api.ts';
import type { Answers, MemberCalls } from '../clients/member-calls.ts';
import type { LockMonitor } from '../locks/lock-monitor.ts';
import type { TenantCaller } from '../tenants/tenant-scope.ts';
import type { History, HistoryGap, Hold } from './api.ts';
import { candidateOf, idOf, isBefore, newestFirst } from './candidates.ts';
import { type Found, findHolds, SEARCH_MS } from './find-holds.ts';
import { reasonText } from './gap-reasons.ts';
import { holdOf, type Parts, pairRecords, presentHolders } from './holds.ts';
import { Page } from './page.ts';
import { FOREVER, isAskedHolder, isAskedLock, isInScope, type Question } from './question.ts';
import { type Read, readHolds, type Wanted } from './read-holds.ts';
import { lockIdOf, partyIdOf, valueIdOf, withOneOwner } from './record-ids.ts';
import { mergeTimelines, type Period, readTimeline, type Timeline } from './timeline.ts';

/** Events this close to a hold may explain it. */
const CONTEXT_MS = 60_000;

type Ask<Q, A> = (question: Q) => Promise<Answers<A & { readonly member: number }>>;

const startOf = ({ grantedAt, end }: Hold): number => grantedAt ?? end?.at ?? 0;

export class HistorySearch {
  readonly #monitor: LockMonitor;
  readonly #find: Ask<Question, Found>;
  readonly #read: Ask<Wanted, Read>;
  readonly #timeline: Ask<Period, Timeline>;

  /** Without `calls`, it knows only this member's journal. */
  constructor(monitor: LockMonitor, calls?: MemberCalls) {
    this.#monitor = monitor;
    function declare<Q, A>(kind: string, answer: (question: Q) => Promise<A>): Ask<Q, A> {
      const own = async (question: Q) => ({
        ...(await answer(question)),
        member: monitor.replica.member,
      });
      return (
        calls?.declare(kind, own, SEARCH_MS + 1000) ??
        (async (question) => ({ answers: [await own(question)], missing: [] }))
      );
    }
    this.#find = declare('find holds', (question: Question) => findHolds(monitor, question));
    this.#read = declare('read holds', (wanted: Wanted) => readHolds(monitor, wanted));
    this.#timeline = declare('read timeline', (period: Period) =>
      readTimeline(
        monitor.journal,
        memberName(monitor.replica.state, monitor.replica.member),
        period,
      ),
    );
  }

  /** `isCurrent`: a read index has confirmed that this member is not behind. */
  async answer(
    asked: Question,
    tenant: TenantCaller | undefined,
    isCurrent: boolean,
    at: number,
  ): Promise<History> {
    const monitor = this.#monitor;
    // Holds have the leader's time, so a poll selects them by revision alone.
    const question = asked.after > 0 ? { ...asked, since: 0 } : asked;
    const { revision } = monitor.replica.state;
    const found = await this.#find(question);
    const recorded = found.answers.flatMap(({ candidates }) => candidates);
    const present = await paced(this.#present(question, found.answers));
    const page = new Page(question, [...recorded, ...present.map(candidateOf)]);
    const { candidates, more } = page;
    const read = await this.#read({ question, candidates });

    // A member fills a gap only if it took part in both steps.
    const gapsBy = (more: (first: Found) => readonly Span[]): Span[] =>
      read.answers
        .flatMap(({ member, gaps }) => {
          const first = found.answers.find((one) => one.member === member);
          return first ? [[...gaps, ...more(first)]] : [];
        })
        .reduce(commonGaps);
    const gaps = gapsBy(() => []).filter(({ until }) => until.at < FOREVER);
    const chosen = new Set(candidates.map(idOf));
    const held = present.filter((one) => chosen.has(idOf(candidateOf(one))));
    const parts = await this.#complete(question, read.answers, held, gaps);
    const matching = await paced(
      mapSliced(parts, (one) =>
        page.has(one) && isAskedLock(monitor, question, one.party) && this.#shows(tenant, one.party)
          ? holdOf(monitor, question, one, gaps)
          : undefined,
      ),
    );
    const holds = matching.sort((a, b) => startOf(a) - startOf(b) || a.token - b.token);

    const period = tenant === undefined ? eventPeriod(asked, holds, more) : undefined;
    const timelines = period && (await this.#timeline(period));
    const timeline = mergeTimelines(timelines?.answers ?? []);
    const remaining = gapsBy(({ unsearched }) => unsearched).filter(
      ({ from }) => !isCurrent || from.revision < revision,
    );
    const named = namedGaps(question, holds, more, remaining, at);
    const isUnnamed = (gap: HistoryGap): boolean =>
      !named.some(({ from, until }) => from <= gap.from && gap.until <= until);
    const missing = [...found.missing, ...read.missing, ...(timelines?.missing ?? [])];
    return {
      at,
      revision,
      holds: holds.map((hold) => this.#withOwnName(tenant, hold)),
      events: timeline.events,
      gaps: [...named, ...timeline.gaps.filter(isUnnamed)],
      more,
      ...(more && { next: page.next(revision) }),
      missing: [
        ...new Map<string, MissingMember>(missing.map((one) => [one.member, one])).values(),
      ],
    };
  }

  #withOwnName(tenant: TenantCaller | undefined, hold: Hold): Hold {
    const source = this.#monitor.sourceOf(hold.protocol);
    const ownName = source && this.#monitor.tenants.ownName(tenant, source, hold.name);
    return ownName ? { ...hold, ownName } : hold;
  }

  #shows(tenant: TenantCaller | undefined, record: JournalRecord): boolean {
    if (tenant === undefined) return true;
    const source = this.#monitor.sourceOf(record.protocol);
    if (source === undefined || !this.#monitor.tenants.shows(tenant, source, record.key))
      return false;
    return record.tenant === (this.#monitor.tenants.tenantOf(source, record.key)?.id ?? 0);
  }

  /** The newest present holders that may match. Their grants may be in no journal. */
  *#present(question: Question, found: readonly Found[]): Sliced<JournalRecord[]> {
    const monitor = this.#monitor;
    const { locks, protocol, token, limit, lost, after } = question;
    const enough = token === undefined ? limit + 1 : 1;
    const isFull = found.some(({ candidates }) => candidates.length >= enough);
    if (lost || after > 0 || (isFull && locks === undefined && question.since === 0)) return [];
    const tokenMax = Math.min(...found.map((one) => one.tokenMax));
    let holders: JournalRecord[] = [];
    for (const source of monitor.sources) {
      if ((protocol ?? source.protocol) !== source.protocol) continue;
      const named = locks?.filter((one) => one.protocol === source.protocol).map(({ key }) => key);
      for (const key of named ?? source.inspector.keys(false)) {
        yield;
        if (key === undefined || !source.lock(key, monitor.replica.state.time, false)) continue;
        for (const one of presentHolders(monitor, source, key)) {
          if (
            one.token > tokenMax ||
            !isBefore(candidateOf(one), question.before) ||
            (token ?? one.token) !== one.token ||
            !isAskedLock(monitor, question, one) ||
            !isInScope(question, one)
          )
            continue;
          if (isAskedHolder(question, one)) holders.push(one);
        }
        if (holders.length > 2 * limit)
          holders = holders
            .sort((a, b) => b.token - a.token || newestFirst(candidateOf(a), candidateOf(b)))
            .slice(0, limit + 1);
      }
    }
    return holders;
  }

  /** Pairs the records, and finds out what became of the holds that have no end. */
  async #complete(
    question: Question,
    reads: readonly Read[],
    present: readonly JournalRecord[],
    gaps: readonly Span[],
  ): Promise<Parts[]> {
    const monitor = this.#monitor;
    const lists = reads.map(({ records }) => records);
    let holds = await paced(pairRecords(monitor, lists, gaps));
    const { revision } = monitor.replica.state;
    const held = await paced(this.#stillHeld(question, holds));
    const isHeld = ({ party }: Parts): boolean =>
      party.position > revision + 0.5 || held.has(partyIdOf(party)) || held.has(valueIdOf(party));
    const over = holds.filter((one) => one.end === undefined && !isHeld(one));
    if (over.length > 0) {
      // A flush has ended them, or they have ended since the records were read.
      const candidates = over.map(({ party }) => candidateOf(party));
      const { answers } = await this.#read({ question, candidates, withFlushes: true });
      const ids = new Set(candidates.map(idOf));
      const isOver = (record: JournalRecord): boolean => ids.has(idOf(candidateOf(record)));
      const again = [...answers.map(({ records }) => records), lists.flat().filter(isOver)];
      holds = [
        ...holds.filter(({ party }) => !isOver(party)),
        ...(await paced(pairRecords(monitor, again, gaps))),
      ];
    }
    // A key that is stored in part cannot be looked up.
    const isCut = ({ party }: Parts): boolean =>
      !question.locks && party.key.length === NAME_LENGTH_MAX;
    const last = new Map<string, number>();
    for (const one of holds) {
      one.isHeld = isHeld(one) || isCut(one);
      const holder = held.get(valueIdOf(one.party));
      if (holder !== undefined) one.party = withOneOwner([one.party], [holder])[0]!;
      last.set(partyIdOf(one.party), one.end?.position ?? FOREVER);
    }
    const unrecorded = present.filter((one) => (last.get(partyIdOf(one)) ?? 0) < one.position);
    return [...holds, ...unrecorded.map((party) => ({ party, isHeld: true }))];
  }

  *#stillHeld({ locks }: Question, holds: readonly Parts[]): Sliced<Map<string, JournalRecord>> {
    const held = new Map<string, JournalRecord>();
    const open = holds.filter(({ end }) => end === undefined);
    for (const { protocol, key } of new Map(
      open.map(({ party }) => [lockIdOf(party), party]),
    ).values()) {
      const source = this.#monitor.sourceOf(protocol);
      const whole = locks?.find((one) => storedName(one.key) === key)?.key ?? key;
      for (const one of source ? presentHolders(this.#monitor, source, whole) : [])
        held.set(partyIdOf(one), one);
      yield;
    }
    return held;
  }
}

/** The range that was asked for, or else the time around the holds. */
function eventPeriod(
  question: Question,
  holds: readonly Hold[],
  more: boolean,
): Period | undefined {
  const { since, until, locks, token, holder, lost } = question;
  const isMoment = since === until;
  const isFiltered = lost || (locks ?? token ?? holder) !== undefined;
  if (!isMoment && !more && (since > 0 || !isFiltered)) return { since, until };
  if (!isMoment && holds.length === 0) return undefined;
  const first = Math.min(until, ...holds.map(startOf)) - CONTEXT_MS;
  const last = Math.max(since, ...holds.map(({ end }) => end?.at ?? until)) + CONTEXT_MS;
  if (isMoment) return { since: first, until: last };
  return { since: Math.max(since, first), until: isFiltered ? Math.min(until, last) : until };
}

/** The gaps that could hide a matching hold, or a part of one in the answer. */
function namedGaps(
  question: Question,
  holds: readonly Hold[],
  more: boolean,
  gaps: readonly Span[],
  now: number,
): HistoryGap[] {
  const { token, after, tenant } = question;
  const isPartial = ({ grantedAt, end }: Hold): boolean =>
    grantedAt === undefined || (end?.kind === 'unknown' && end.revision === undefined);
  const partial = holds.filter(isPartial);
  const oldest =
    more && holds.length > 0 ? Math.min(...holds.map((one) => one.end?.at ?? startOf(one))) : 0;
  const isAnswered = token !== undefined && holds.length > 0 && holds.every(({ end }) => end);
  const lowest = Math.max(token ?? 0, after + 1, (tenant?.start ?? 0) + 1);
  // A later gap may hide that a hold was lost, or the end of one that began in an earlier gap.
  const needsLater =
    question.lost ||
    gaps.some(({ from, until }) => from.at <= question.until && until.revision >= lowest);
  const named: HistoryGap[] = [];
  for (const gap of gaps.toSorted((a, b) => a.from.at - b.from.at)) {
    const from = Math.min(gap.from.at, gap.until.at);
    const until =
      gap.until.at === FOREVER ? Math.max(now, from) : Math.max(gap.from.at, gap.until.at);
    const isInTime =
      (from <= question.until || needsLater) &&
      (gap.reason === 'unended' ? !more : until >= Math.max(question.since, oldest));
    const mayHide = isInTime && !isAnswered && gap.until.revision >= lowest;
    const explains = partial.some(
      (one) => gap.until.revision >= one.token && from <= (one.end?.at ?? now),
    );
    if (!mayHide && !explains) continue;
    const last = named.at(-1);
    if (last?.reason !== gap.reason || last.until < from)
      named.push({ from, until, reason: gap.reason });
    else named[named.length - 1] = { ...last, until: Math.max(until, last.until) };
  }
  return named.map((gap) => ({ ...gap, reason: reasonText(gap.reason) }));
}
