// Joins the members' records, and the present holders, into holds.
import {
  BLANK,
  isContent,
  isEnd,
  type JournalRecord,
  Kind,
  type Span,
  storedName,
  storedValue,
} from '@lockstep/journal';
import type { Sliced } from '@lockstep/model';
import { undoneUntil } from '@lockstep/state-machine';
import type { LockMonitor } from '../locks/lock-monitor.ts';
import { type LockSource, ownerText } from '../locks/lock-source.ts';
import type { Hold, HoldEnd } from './api.ts';
import { hasGapBetween, withFlushedEnds } from './flushes.ts';
import { isAskedHolder, type Question } from './question.ts';
import { lockIdOf, partyIdOf, recordIdOf, withOneOwner } from './record-ids.ts';
import { clientOf, END, endingOf, GRANT } from './records.ts';
import { identifierFor, restricted } from './restricted.ts';

/** What is known of one hold. */
export interface Parts {
  /** Any of its records, or one that describes a present holder. */
  party: JournalRecord;
  grant?: JournalRecord;
  renewal?: JournalRecord | undefined;
  end?: JournalRecord;
  isHeld?: boolean;
}

/** Each list is oldest first, and so is the result. */
export function* pairRecords(
  monitor: LockMonitor,
  lists: readonly (readonly JournalRecord[])[],
  gaps: readonly Span[],
): Sliced<Parts[]> {
  const distinct = new Map<string, JournalRecord>();
  for (const record of withOneOwner(lists.flat())) {
    if (!isContent(record.kind)) continue;
    const id = recordIdOf(record);
    const hasClient = record.kind === Kind.Granted && record.details[GRANT.client];
    if (hasClient || !distinct.has(id)) distinct.set(id, record);
    yield;
  }
  const sorted = [...distinct.values()].sort((a, b) => a.position - b.position);
  const holds: Parts[] = [];
  const renewals = new Map<string, JournalRecord>();
  const open = new Map<string, Parts>();
  for (const record of withFlushedEnds(sorted, (one) => monitor.places.keyspaceOf(one), gaps)) {
    const id = partyIdOf(record);
    const known = open.get(id);
    const parts = known ?? { party: record };
    if (record.kind === Kind.Extended) {
      renewals.set(`${lockIdOf(record)} ${record.token}`, record);
      continue;
    }
    if (known === undefined) holds.push(parts);
    if (isEnd(record.kind)) {
      parts.end = record;
      parts.renewal = renewals.get(`${lockIdOf(record)} ${record.token}`);
      open.delete(id);
    } else {
      parts.grant ??= record;
      open.set(id, parts);
    }
    yield;
  }
  return holds;
}

/** A lock's present holders, in the form of grants. */
export function presentHolders(
  monitor: LockMonitor,
  source: LockSource,
  key: string,
): JournalRecord[] {
  const { time, revision } = monitor.replica.state;
  if (source.inspector.summary(key, time, true)?.closed) return [];
  const tenant = monitor.tenants.tenantOf(source, key);
  return monitor.places
    .parties(source, key, time, 0)[0]
    .map(({ owner, token = 0, identifier = '', valueUse, isRestricted }) => ({
      ...BLANK,
      kind: Kind.Granted,
      tenant: tenant?.id ?? 0,
      tenantName: tenant?.name ?? '',
      position: revision + 0.5,
      protocol: source.protocol,
      key: storedName(key),
      owner: valueUse === 'unknown' ? monitor.journal.digestOf(owner) : storedValue(owner),
      valueUse,
      token,
      details: isRestricted ? restricted([storedValue(identifier)]) : [storedValue(identifier)],
    }));
}

const END_KINDS: Partial<Record<Kind, HoldEnd['kind']>> = {
  [Kind.Released]: 'released',
  [Kind.SessionClosed]: 'session-closed',
  [Kind.Expired]: 'expired',
  [Kind.Forced]: 'forced',
  [Kind.Dissolved]: 'unknown',
};

function recordedEnd(
  { grant, renewal }: Parts,
  end: JournalRecord,
  gaps: readonly Span[],
): HoldEnd {
  const last = renewal ?? grant;
  // The renewal of a shared lock does not say which holder sent it.
  const isLast =
    last !== undefined &&
    partyIdOf(last) === partyIdOf(end) &&
    !hasGapBetween(gaps, last.position, end.position);
  const lastRenewedAt = Number(end.details[END.renewedAt]) || (isLast ? last.at : undefined);
  return {
    ...endingOf(end),
    kind: END_KINDS[end.kind]!,
    ...(end.kind === Kind.Dissolved && { reason: 'the key lost its TTL, or its bridge changed' }),
    at: end.at,
    revision: Math.floor(end.position),
    ...(end.kind === Kind.Expired && lastRenewedAt !== undefined && { lastRenewedAt }),
  };
}

/** The hold is over, and no member has its end. Its time is that of the next gap. */
function unrecordedEnd(
  { replica: { state } }: LockMonitor,
  grant: JournalRecord,
  gaps: readonly Span[],
): HoldEnd {
  const later = gaps.filter(({ until }) => until.revision > grant.position);
  if (undoneUntil(state, grant.position) !== undefined) {
    const next = gaps.find(({ from }) => from.at >= grant.at);
    return { kind: 'undone', at: Math.max(grant.at, next?.from.at ?? 0) };
  }
  return {
    kind: 'unknown',
    at: Math.max(
      grant.at,
      Math.min(later.length > 0 ? state.wall : 0, ...later.map(({ until }) => until.at)),
    ),
  };
}

/** Undefined if the hold does not match the question. */
export function holdOf(
  monitor: LockMonitor,
  question: Question,
  parts: Parts,
  gaps: readonly Span[],
): Hold | undefined {
  const { party, grant, isHeld } = parts;
  const { protocol, key, owner, token, tenantName } = party;
  const { since, until, after, lost, tenant } = question;
  const client = grant && clientOf(grant);
  const identifier = identifierFor(question, party, client);
  let end = parts.end && recordedEnd(parts, parts.end, gaps);
  if (!isHeld) end ??= unrecordedEnd(monitor, party, gaps);
  const grantedAt =
    grant?.at ?? (parts.end && parts.end.ms >= 0 ? parts.end.at - parts.end.ms : undefined);
  if ((grantedAt ?? 0) > until || (end !== undefined && end.at < since)) return undefined;
  if (lost && (end === undefined || end.kind === 'released' || end.kind === 'unknown'))
    return undefined;
  if ((parts.end ?? party).position <= after) return undefined;
  if (!isAskedHolder(question, party, client)) return undefined;
  return {
    protocol,
    name: monitor.sourceOf(protocol)?.nameOf(key) ?? key,
    ...(tenantName && (tenant?.name ?? tenantName) === tenantName && { tenant: tenantName }),
    holder: ownerText(owner),
    ...(party.valueUse === 'unknown' && { isDigest: true }),
    ...(identifier && { identifier: ownerText(identifier) }),
    ...(client && (tenant === undefined || client.tenant === tenant.name) && { client }),
    token,
    ...(grant && grant.ms > 0 && { queuedAt: grant.at - grant.ms }),
    ...(grantedAt !== undefined && { grantedAt }),
    ...(grant && { grantRevision: Math.floor(grant.position) }),
    ...(end && { end }),
  };
}
