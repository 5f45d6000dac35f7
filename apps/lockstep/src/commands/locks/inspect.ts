import type {
  HolderOrWaiter,
  LockDetail,
  LockEvent,
  LockList,
  ProtocolList,
} from '@lockstep/admin/api';
import { printable } from '@lockstep/model';
import { shownName } from '@lockstep/model/names';
import { askAny, pathWith } from '../../client/admin-client.ts';
import { formatMs, printJson } from '../../client/output.ts';
import { cut, printTable } from '../../client/table.ts';
import { addressOf, CLIENT_COLUMN, warnOfMissing, whoText } from '../../client/who.ts';
import { printGroupTable } from '../work/groups.ts';
import { formerLockOf, workNamed } from '../work/list.ts';
import { printWorkNotes, stopCommand, unlockCommand } from '../work/lock-notes.ts';
import { formatLeft, warnOfForwarding } from './locks.ts';
import { findPlainKeys } from './plain-keys.ts';

/** Prints the holders, the queue and the history of a lock, in each protocol that knows it. */
export async function inspectLock(
  addresses: readonly string[],
  name: string,
  selected: readonly string[] | undefined,
  json: boolean,
): Promise<void> {
  const protocols = selected ?? (await protocolNames(addresses));
  const work = protocols.includes('etcd') ? await workNamed(addresses, name) : {};
  const { job, group } = work;
  const former = formerLockOf(work);
  const details = await Promise.all(
    [
      ...protocols.map((protocol) => ({ protocol, name })),
      ...(former ? [{ protocol: 'etcd', name: former }] : []),
    ].map((query) => askAny<LockDetail>(addresses, pathWith('/api/lock', query))),
  );
  const locks = details.filter(
    ({ holders, waiters, history }) => holders.length + waiters + history.length > 0,
  );
  // A joint hold has its Redis key while it still waits in etcd's queue.
  const held = locks
    .filter(({ holders, waiters, blockedBy }) => holders.length > 0 || (waiters > 0 && !blockedBy))
    .map(({ protocol }) => protocol);
  const isUnheld = (protocol: string): boolean =>
    protocols.includes(protocol) && !held.includes(protocol);
  const keys = await findPlainKeys(addresses, name, isUnheld);
  if (json) printJson({ locks, ...(keys.length > 0 && { keys }), job, group });
  else {
    printWorkNotes(work);
    if (group) printGroupTable([group]);
    else if (locks.length === 0) await printUnknown(addresses, name, keys.length > 0);
    locks.forEach(printDetail);
    if (job?.run && job.holder) {
      console.log(printable(`A released run is repeated. To end it: ${stopCommand(job.name)}`));
    }
    for (const { advice } of keys) console.log(advice);
    warnOfMissing(locks.find(({ missing }) => missing)?.missing);
  }
  if (isUnheld('redis')) await warnOfForwarding(addresses);
  const gap = details.find(({ historyGap }) => historyGap)?.historyGap;
  if (gap === undefined) return;
  console.error(printable(`lockstep: this member's history may be incomplete. ${gap}`));
  if (json || locks.length > 0) console.error('lockstep: `lockstep history` searches all members');
}

const NAMES_SHOWN = 3;

/** A recipe may lock a key below the name that its user gave. */
async function printUnknown(
  addresses: readonly string[],
  name: string,
  hasKeys: boolean,
): Promise<void> {
  const state = hasKeys ? 'is not held as a lock that Lockstep knows,' : 'is not held';
  console.log(printable(`'${name}' ${state} and has no recent history at this member`));
  console.log('`lockstep history` searches all members');
  const path = pathWith('/api/locks', { prefix: `${name}/` });
  const { locks } = await askAny<LockList>(addresses, path);
  if (locks.length === 0) return;
  const names = locks.slice(0, NAMES_SHOWN).map((lock) => lock.name);
  if (locks.length > NAMES_SHOWN) names.push(`and ${locks.length - NAMES_SHOWN} more`);
  console.log(printable(`held under a longer name: ${names.join(', ')}`));
}

async function protocolNames(addresses: readonly string[]): Promise<string[]> {
  const { protocols } = await askAny<ProtocolList>(addresses, '/api/protocols');
  return [...protocols.filter(({ partOf }) => !partOf).map(({ name }) => name), 'bridge'];
}

function printDetail(lock: LockDetail, index: number): void {
  const { name, protocol, holders, queue, waiters, history, unqueued = [], blockedBy } = lock;
  if (index > 0) console.log('');
  const state = holders.length === 0 ? 'has no holder' : 'is held';
  const outside = unqueued.length > 0 ? ` in its queue, and ${unqueued.length} outside` : '';
  console.log(
    printable(`${protocol} lock '${shownName(name)}' ${state}; ${waiters} waiting${outside}`),
  );
  const rows = [
    ...holders.map((one) => partyRow(one.uncertain ? 'may hold' : 'holds', one)),
    ...queue.map((one, i) => partyRow(one.uncertain ? 'may wait' : `waits (${i + 1})`, one)),
    ...unqueued.map((one) => partyRow(one.uncertain ? 'may wait' : 'waits', one)),
  ];
  if (rows.length > 0)
    printTable(
      ['state', cut('owner'), 'token', 'for', cut('lease'), 'lease left', CLIENT_COLUMN],
      rows,
    );
  if (blockedBy !== undefined) {
    console.log(printable(`The waiters wait for '${blockedBy}', which is not part of this lock.`));
  }
  for (const { identifier, owner, waitsFor = [] } of holders) {
    for (const other of waitsFor) {
      const awaited = `${other.protocol} lock '${other.name}'`;
      console.log(printable(`The holder ${identifier ?? owner} waits for the ${awaited}.`));
    }
  }
  if (history.length > 0)
    printTable(
      ['time', 'event', cut('owner'), 'token', { title: 'detail', ifTooWide: 'below' }],
      history.map(eventRow),
    );
  const token = holders[0]?.token;
  if (token === undefined) return;
  console.log(printable(`To release it: ${unlockCommand(protocol, token, name)}`));
}

function partyRow(
  state: string,
  { owner, token, ageMs, lease, leaseMsLeft, ...who }: HolderOrWaiter,
): string[] {
  const age = ageMs === undefined ? '-' : formatMs(ageMs);
  return [
    state,
    owner,
    String(token ?? '-'),
    age,
    lease ?? '-',
    formatLeft(leaseMsLeft),
    whoText(who),
  ];
}

function eventRow(event: LockEvent): string[] {
  const { at, kind, owner, identifier, client, token, waitedMs, heldMs, by, reason } = event;
  const name = identifier ?? client?.name ?? owner;
  const details = [
    waitedMs !== undefined && `waited ${formatMs(waitedMs)}`,
    heldMs !== undefined && `held ${formatMs(heldMs)}`,
    kind === 'granted' && client && `from ${addressOf(client)}`,
    by && `by ${by}`,
    reason && `reason: ${reason}`,
  ];
  return [
    new Date(at).toISOString(),
    kind,
    name === owner ? owner : `${name} (${owner})`,
    String(token ?? '-'),
    details.filter(Boolean).join(', '),
  ];
}
