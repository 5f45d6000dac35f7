import { setTimeout as sleep } from 'node:timers/promises';
import type { ForwardingView } from '@lockstep/adapter-redis';
import type { HolderOrWaiter, Lock, LockDetail, LockList } from '@lockstep/admin/api';
import { printable } from '@lockstep/model';
import { shownName } from '@lockstep/model/names';
import type { LockRow } from '@lockstep/state-machine';
import { askAny, askLocks, pathWith } from '../../client/admin-client.ts';
import { AdminFailure } from '../../client/admin-failure.ts';
import { exitWhenOutputCloses, formatMs, printJson } from '../../client/output.ts';
import { describeForwarding, FORWARDING_PATH } from '../../client/redis-forwarding.ts';
import { cut, renderTable, terminalWidth } from '../../client/table.ts';
import { CLIENT_COLUMN, warnOfMissing, whoText } from '../../client/who.ts';
import { findPlainKeys } from './plain-keys.ts';

export interface LockFilter {
  readonly prefix?: string | undefined;
  /** Also list plain keys that merely have a TTL. JSON always lists them. */
  readonly all?: boolean | undefined;
}

type Other = Omit<HolderOrWaiter, 'owner'> & { readonly holder: string };

interface ListedLock extends Lock {
  readonly sharers?: readonly Other[];
  readonly queue?: readonly Other[];
}

export async function printLocks(
  addresses: readonly string[],
  json: boolean,
  filter: LockFilter = {},
): Promise<void> {
  if (json) printJson(await withClients(addresses, await readRows(addresses, filter), filter));
  else {
    const { locks, missing } = await printLockTable(addresses, filter);
    warnOfMissing(missing);
    if (locks.length > 0) return;
    await warnOfForwarding(addresses);
    const keys = filter.prefix ? await findPlainKeys(addresses, filter.prefix, () => true) : [];
    for (const { advice } of keys) console.log(advice);
  }
}

/** Prints no warnings. Returns the list that it has printed. */
export async function printLockTable(
  addresses: readonly string[],
  filter: LockFilter,
): Promise<Omit<LockList, 'revision'>> {
  const list = await readLocks(addresses, filter);
  console.log(renderLocks(await withHoldersAndWaiters(addresses, list.locks), filter));
  return list;
}

/** Until the cut-over, an empty list does not mean that the Redis locks are free. */
export async function warnOfForwarding(addresses: readonly string[]): Promise<void> {
  const view = await askAny<ForwardingView>(addresses, FORWARDING_PATH).catch(() => undefined);
  if (view?.address === undefined || describeForwarding(view) === undefined) return;
  const where = printable(view.address);
  console.error(`warning: Redis locks are not listed, because they are still at ${where}`);
}

/** A member names the clients of this many locks. */
const NAMED_LOCKS_MAX = 1000;

/** Adds the identifier and the client of each lock's first holder. */
async function withClients(
  addresses: readonly string[],
  rows: readonly LockRow[],
  { prefix }: LockFilter,
): Promise<object> {
  if (rows.length === 0 || rows.length > NAMED_LOCKS_MAX) return { locks: rows };
  const { locks: named, missing } = await readLocks(addresses, { prefix, all: true });
  const byGrant = new Map(named.map((one) => [`${one.protocol} ${one.token} ${one.name}`, one]));
  const locks = rows.map((row) => {
    const { identifier, client } = byGrant.get(`${row.door} ${row.token} ${row.name}`) ?? {};
    return { ...row, identifier, client };
  });
  return { locks, missing };
}

/** Details cost one request per lock. In a longer list, only locks with waiters get them. */
const DETAILED_LOCKS_MAX = 20;

/** Adds the other holders and the waiters. */
async function withHoldersAndWaiters(
  addresses: readonly string[],
  locks: readonly ListedLock[],
): Promise<ListedLock[]> {
  const wanted =
    locks.length <= DETAILED_LOCKS_MAX ? locks : locks.filter((one) => one.waiters > 0);
  const detailed = new Map<ListedLock, ListedLock>();
  const add = async (lock: ListedLock): Promise<void> => {
    const path = pathWith('/api/lock', { protocol: lock.protocol, name: lock.name });
    const detail = await askAny<LockDetail>(addresses, path).catch(() => undefined);
    // The lock may have changed hands since it was listed.
    if (detail === undefined || (detail.holders[0]?.token ?? 0) !== lock.token) return;
    const [sharers, queue] = [
      detail.holders.slice(1),
      [...detail.queue, ...(detail.unqueued ?? [])],
    ].map((list) => list.map((one) => ({ ...one, holder: one.owner })));
    detailed.set(lock, { ...lock, sharers: sharers!, queue: queue! });
  };
  await Promise.all(wanted.slice(0, DETAILED_LOCKS_MAX).map(add));
  return locks.map((lock) => detailed.get(lock) ?? lock);
}

/** The rows of `/locks`, which every release has. */
async function readRows(
  addresses: readonly string[],
  { prefix = '' }: LockFilter,
): Promise<LockRow[]> {
  const { locks } = await askLocks(addresses);
  return locks.filter(({ name, ownName }: LockRow & { ownName?: string }) =>
    [name, ownName ?? name].some(
      (one) => one.startsWith(prefix) || shownName(one).startsWith(prefix),
    ),
  );
}

function readLocks(
  addresses: readonly string[],
  filter: LockFilter,
): Promise<Omit<LockList, 'revision'>> {
  const all = filter.all ? 1 : undefined;
  const path = pathWith('/api/locks', { prefix: filter.prefix, all, clients: 1 });
  return askAny<LockList>(addresses, path);
}

/** In a pipe, the columns of a longer list are separated by tabs. Scripts rely on that. */
const FRAMED_LINES_MAX = 1000;

function renderLocks(locks: readonly ListedLock[], { prefix, all }: LockFilter): string {
  if (locks.length > 0) {
    const head = ['name', 'protocol', 'token', 'holder', 'lease left', 'waiters'];
    const lines = locks.flatMap(linesOf);
    if (process.stdout.isTTY || lines.length <= FRAMED_LINES_MAX) {
      const columns = head.map((title) =>
        title === 'name' || title === 'holder' ? cut(title) : title,
      );
      return renderTable([...columns, CLIENT_COLUMN], lines, terminalWidth());
    }
    const tabbed = (cells: string[]): string =>
      cells.slice(0, head.length).map(printable).join('\t');
    return [head, ...lines].map(tabbed).join('\n');
  }
  const where = prefix ? ` under '${printable(prefix)}'` : '';
  return `no locks are held${where}${all ? '' : '; --all also lists plain keys with a TTL'}`;
}

/** `inspect` lists the rest of a longer queue. */
const WAITERS_SHOWN = 10;

export const formatLeft = (ms: number | undefined): string =>
  ms === undefined ? 'none' : formatMs(ms);

/** A lock, then its other holders and its waiters, if the member reports them. */
function linesOf(lock: ListedLock): string[][] {
  const { name, protocol, closed, waiters, sharers = [], queue = [] } = lock;
  const below = (what: string, { token, holder, leaseMsLeft, ...who }: Other) => [
    `  ${what}`,
    '',
    String(token ?? ''),
    holder,
    formatLeft(leaseMsLeft),
    '',
    whoText(who),
  ];
  const [token, holder] =
    closed || lock.token === 0
      ? ['', closed ? '(closed)' : '(none)']
      : [String(lock.token), lock.holder];
  return [
    [
      shownName(name),
      protocol,
      token,
      holder,
      formatLeft(lock.leaseMsLeft),
      String(waiters),
      whoText(lock),
    ],
    ...(lock.blockedBy ? [['  blocked by', '', '', lock.blockedBy, '', '', '']] : []),
    ...sharers.map((one) => below(one.uncertain ? 'may hold' : 'holds too', one)),
    ...queue.slice(0, WAITERS_SHOWN).map((one) => below(one.uncertain ? 'may wait' : 'waits', one)),
  ];
}

const REFRESH_MS = 1000;
/** A long list is read less often, so that the member spends most of its time on other work. */
const IDLE_FACTOR = 10;
const IDLE_MS_MAX = 30_000;
const CLEAR_SCREEN = '\x1b[H\x1b[J';
/** The heading, the frame of the table and the line of the cursor. */
const LINES_RESERVED = 6;

/**
 * Reads the list once a second until Ctrl-C. A terminal is redrawn; other output gets the list
 * again whenever a lock has changed. An outage is reported and waited out.
 */
export async function watchLocks(
  addresses: readonly string[],
  json: boolean,
  filter: LockFilter,
): Promise<never> {
  exitWhenOutputCloses();
  const redraws = !json && process.stdout.isTTY;
  let shown: string | undefined;
  for (;;) {
    let idleMs = REFRESH_MS;
    try {
      const startedAt = performance.now();
      const locks = json
        ? await readRows(addresses, filter)
        : (await readLocks(addresses, filter)).locks;
      idleMs = Math.min(
        IDLE_MS_MAX,
        Math.max(idleMs, IDLE_FACTOR * (performance.now() - startedAt)),
      );
      const state = JSON.stringify(locks, (key, value) =>
        key === 'leaseMsLeft' || key === 'heldMs' ? 0 : value,
      );
      if (redraws) redraw(locks as ListedLock[], filter);
      else if (state !== shown && json) printJson({ locks });
      else if (state !== shown) {
        console.log(`${new Date().toISOString()}\n${renderLocks(locks as ListedLock[], filter)}`);
      }
      shown = state;
    } catch (error) {
      if (shown === undefined || !(error instanceof AdminFailure)) throw error;
      if (shown !== error.message) console.error(printable(`lockstep: ${error.message}`));
      shown = error.message;
    }
    await sleep(idleMs);
  }
}

function redraw(locks: readonly ListedLock[], filter: LockFilter): void {
  const rows = process.stdout.rows || 24;
  const fitting = locks.slice(0, Math.max(1, rows - LINES_RESERVED));
  // A client may take further lines below its lock.
  while (fitting.length > 1 && renderLocks(fitting, filter).split('\n').length + 2 > rows)
    fitting.pop();
  const part = fitting.length < locks.length ? `the first ${fitting.length} of ` : '';
  const heading = `${new Date().toLocaleTimeString()}  locks: ${part}${locks.length}`;
  console.log(`${CLEAR_SCREEN}${heading}\n${renderLocks(fitting, filter)}`);
}
