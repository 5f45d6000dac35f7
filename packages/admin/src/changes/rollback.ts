// Each change has the value before it. So the old state of a key is in its first change after the
// target, and a rollback needs no record from before the target.

import { createHash } from 'node:crypto';
import { drainOf, folderOfKey } from '@lockstep/controller';
import type { Span } from '@lockstep/journal';
import type { ByteString, Revision } from '@lockstep/model';
import {
  type KeyStore,
  keyText,
  type Replica,
  type Setting,
  type SettingWrite,
} from '@lockstep/replica';
import type { StateReader } from '@lockstep/state-machine';
import {
  decodeSides,
  hasSameAccess,
  keepsVersions,
  type Side,
  undoneUntil,
} from '@lockstep/state-machine';
import { reasonText } from '../history/gap-reasons.ts';
import { FOREVER } from '../history/question.ts';
import { aclRefusal, type KeyAcls } from '../keys/key-acls.ts';
import { ApiError } from '../route.ts';
import { spaceOf } from '../tenants/tenant-scope.ts';
import type { RollbackPlan, SettingDifference } from './api.ts';
import type { ChangeQuestion, Place, Scope, SearchChanges } from './question.ts';
import { undoneSpans } from './search.ts';
import { shownSides } from './shown.ts';

const WORK_DOUBT = 'it belongs to a job or a group, whose work could then run twice';
const isWorkKey = (key: ByteString): boolean => (folderOfKey(key) ?? drainOf(key)) !== undefined;
/** With more, the rollback itself could be too large to record. */
const KEYS_MAX = 5000;
/** What a changed key counts besides its name and value. */
const KEY_COST = 200;
const BYTES_MAX = 16 * 1024 * 1024;
const PAGE_CHANGES = 10_000;
const PLAN_MS = 10_000;

const NOT_KEPT: Side = { value: undefined, form: '', isLeased: false };

type Rollback = Scope & Pick<ChangeQuestion, 'after' | 'since'>;

/** A key as it was at the target, and the revision of its first change since then. */
interface Former {
  readonly side: Side;
  readonly changedAt: Revision;
}

export const tooLarge = (): ApiError =>
  new ApiError(
    413,
    'too much has changed for one transaction',
    'name a longer prefix or a later time',
  );

const timeText = (at: number): string => new Date(at).toISOString();

function uncertain({ until, reason }: Span, missing: readonly string[]): ApiError {
  const why = `the old state is uncertain. ${reasonText(reason).slice(0, -1)}`;
  if (until.revision === FOREVER) return new ApiError(503, why, 'try again');
  const others =
    missing.length > 0 && reason !== 'untracked' ? `, or start ${missing.join(', ')}` : '';
  return new ApiError(
    409,
    why,
    `go back no further than revision ${until.revision} (${timeText(until.at)})${others}`,
  );
}

/** The keys may have had other values then, in a cluster whose changes are lost. */
function refuseUndone(state: StateReader, { after, since }: Rollback): void {
  const why = 'the old state is unknown: a restore or recovery has undone that';
  const resumed = undoneUntil(state, after);
  if (resumed !== undefined) {
    const hint = `give a revision that the backup had, or one from ${resumed} on`;
    throw new ApiError(409, `${why} revision`, hint);
  }
  const time = since - 1;
  const span = undoneSpans(state).find(({ from, until }) => from.at < time && time < until.at);
  if (span === undefined) return;
  const end = timeText(Math.min(span.until.at, state.wall));
  const hint = `give a time up to ${timeText(span.from.at)}, or from ${end} on`;
  throw new ApiError(409, `${why} time`, hint);
}

/** Each key that has changed since the target. */
async function formerKeys(
  search: SearchChanges,
  store: KeyStore,
  target: Rollback,
  revision: Revision,
): Promise<Map<ByteString, Former>> {
  const former = new Map<ByteString, Former>();
  let oldest: Revision | undefined;
  const deadlineMs = performance.now() + PLAN_MS;
  let bytes = 0;
  for (let before: Place | undefined = [revision, FOREVER]; before !== undefined;) {
    if (performance.now() > deadlineMs) throw tooLarge();
    const page = await search(store, { ...target, before, limit: PAGE_CHANGES, isThorough: true });
    if (page.gaps[0])
      throw uncertain(
        page.gaps[0],
        page.missing.map(({ member }) => member),
      );
    for (const { kind, key, revision: changedAt, sides, isKeyCut } of page.changes) {
      if (kind === 'bulk') {
        const why = `the old state is uncertain: revision ${changedAt} changed too much to record`;
        throw new ApiError(409, why, 'restore the keys from a backup');
      }
      if (kind !== 'change') continue;
      oldest = changedAt;
      const side = isKeyCut ? NOT_KEPT : decodeSides(sides)[0];
      const newer = former.get(key);
      bytes += sizeOf(side) - sizeOf(newer?.side) + (newer ? 0 : KEY_COST + key.length);
      // Views would keep the value after the change in memory too.
      const copy = side && { ...side, value: copyOf(side.value), access: copyOf(side.access) };
      former.set(key, { side: copy, changedAt });
    }
    if (bytes > BYTES_MAX) throw tooLarge();
    before = page.next;
  }
  if (target.since === 0 || oldest === undefined) return former;
  // A leader's clock can go back, so later changes and gaps may have earlier times.
  return formerKeys(search, store, { ...target, since: 0, after: oldest - 1 }, revision);
}

const sizeOf = (side: Side): number => side?.value?.length ?? 0;
const copyOf = (bytes: Uint8Array | undefined) => bytes && new Uint8Array(bytes);
const parentOf = (key: ByteString): ByteString => key.slice(0, key.lastIndexOf('/'));

/** Why each key that cannot get its old state back cannot, apart from leases and children. */
function obstaclesOf(
  state: StateReader,
  store: KeyStore,
  read: (key: ByteString) => Side,
  puts: readonly SettingWrite[],
): Map<ByteString, string> {
  const obstacles = new Map<ByteString, string>();
  const restored = new Set<ByteString>();
  function reasonAgainst(put: SettingWrite): string | undefined {
    const name = `'${keyText(put.key)}'`;
    if (put.value === undefined)
      return `the old state of ${name} was not kept (size or type), or was erased`;
    if (!spaceOf(store)?.isTree) return undefined;
    // Old data must not come back under other access rules.
    const [present, parent] = [read(put.key), parentOf(put.key)];
    if (!keepsVersions(state, store.keyspace) && present && !hasSameAccess(put, present))
      return `${name} has another ACL now`;
    const hasParent = parent === '' || restored.has(parent) || read(parent) !== undefined;
    return hasParent ? undefined : `the parent '${keyText(parent)}' does not exist`;
  }
  // Parents come before their children.
  for (const put of puts) {
    const reason = reasonAgainst(put);
    if (reason === undefined) restored.add(put.key);
    else obstacles.set(put.key, reason);
  }
  return obstacles;
}

function isAsBefore(old: Side, present: Side): boolean {
  if (!old?.value || !present?.value) return old === present;
  return (
    old.form === present.form &&
    old.isLeased === present.isLeased &&
    (old.counter ?? 0) <= (present.counter ?? 0) &&
    hasSameAccess(old, present) &&
    Buffer.compare(old.value, present.value) === 0
  );
}

/** Says why a key must not be written, if it must not. `keepsChild`: one of its children stays. */
function obstacleOf(
  { side: old, changedAt }: Former,
  present: Setting | undefined,
  keepsChild: boolean,
): 'no setting' | 'unrestorable' | undefined {
  const [wasSetting, isSetting] = [old?.isLeased === false, present?.isLeased === false];
  if (!wasSetting && !isSetting) return old || present ? 'no setting' : undefined;
  if (old?.isLeased) return 'unrestorable';
  // A lock is created with its lease. A setting that has got one since can be written again.
  if (present?.isLeased && (present.createRevision ?? changedAt) >= changedAt)
    return 'unrestorable';
  if (old !== undefined || !keepsChild) return undefined;
  return sizeOf(present) === 0 ? 'no setting' : 'unrestorable';
}

/** Call it after a read index. */
export async function planRollback(
  replica: Replica,
  search: SearchChanges,
  store: KeyStore,
  rollback: Rollback,
  acls: KeyAcls,
): Promise<[RollbackPlan, SettingWrite[]]> {
  const { revision } = replica.state;
  refuseUndone(replica.state, rollback);
  const formers = await formerKeys(search, store, rollback, revision);
  const { state } = replica;
  const read = (key: ByteString) =>
    store.settings!.read((one) => state.get(store.keyspace, one), key, state);
  const differences = new Map<ByteString, SettingDifference>();
  const [leftAlone, unrestored]: [string[], string[]] = [[], []];
  const [puts, deletes]: [SettingWrite[], SettingWrite[]] = [[], []];
  const deletedChildren = new Map<ByteString, number>();
  const possibleLocks: [key: ByteString, reason: string][] = [];
  let bytes = 0;
  // Children come before their parents.
  for (const key of [...formers.keys()].sort().reverse()) {
    const former = formers.get(key)!;
    const [old, present] = [former.side, read(key)];
    if (!acls.allowsVersion(old) || !acls.allowsVersion(present))
      throw aclRefusal('a key that has changed');
    const keepsChild = (present?.children ?? 0) > (deletedChildren.get(key) ?? 0);
    const obstacle = obstacleOf(former, present, keepsChild);
    if (obstacle === 'unrestorable') unrestored.push(keyText(key));
    if (obstacle !== undefined) {
      leftAlone.push(keyText(key));
      continue;
    }
    if (isAsBefore(old, present)) continue;
    const doubt = isWorkKey(key) ? WORK_DOUBT : store.settings!.lockDoubt?.(old, present);
    if (doubt !== undefined) {
      possibleLocks.unshift([key, doubt]);
      continue;
    }
    const ifRevision = present?.modRevision ?? 0;
    bytes += sizeOf(present);
    if (differences.size === KEYS_MAX || bytes > BYTES_MAX) throw tooLarge();
    differences.set(key, { key: keyText(key), ...shownSides(store, [present, old]) });
    if (old) puts.unshift({ ...old, key, ifRevision });
    else {
      deletes.push({ key, ifRevision, value: undefined, form: '' });
      const parent = parentOf(key);
      deletedChildren.set(parent, (deletedChildren.get(parent) ?? 0) + 1);
    }
  }
  const blocked = new Map([...possibleLocks, ...obstaclesOf(state, store, read, puts)]);
  const obstacles = [...blocked].map(([key, reason]) => ({ key: keyText(key), reason }));
  for (const list of [leftAlone, unrestored])
    list.reverse().push(...obstacles.map(({ key }) => key));
  const steps = [...differences].flatMap(([key, step]) => (blocked.has(key) ? [] : step)).reverse();
  const writes = [...deletes, ...puts.filter(({ key }) => !blocked.has(key))];
  const id = createHash('sha256')
    .update(JSON.stringify([steps, unrestored, writes.map((one) => one.ifRevision)]))
    .digest('base64url');
  const plan = {
    id,
    revision,
    steps,
    leftAlone,
    ...(unrestored.length > 0 && { unrestored }),
    ...(obstacles.length > 0 && { obstacles }),
  };
  return [plan, writes];
}
