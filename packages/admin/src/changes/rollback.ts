// Each change has the value before it. So the old state of a key is in its first change after the
// target, and a rollback needs no record from before the target.
import { createHash } from 'node:crypto';
import { NAME_LENGTH_MAX, type Span } from '@lockstep/journal/internal';
import type { ByteString, Revision } from '@lockstep/model';
import { type KeyStore, keyText, type Replica, type SettingWrite } from '@lockstep/replica';
import { reasonText } from '../history/gap-reasons.ts';
import { FOREVER } from '../history/question.ts';
import { ApiError } from '../route.ts';
import { spaceOf } from '../tenants/tenant-scope.ts';
import type { RollbackPlan, SettingDifference } from './api.ts';
import { ALL_KEYS, decodeSides, type Side, shownSides } from './format.ts';
import type { ChangeQuestion, Place, Scope } from './read-changes.ts';
import type { SearchChanges } from './search.ts';

const KEYS_MAX = 1000;
/** What a changed key counts besides its name and value. */
const KEY_COST = 200;
const BYTES_MAX = 16 * 1024 * 1024;
const PLAN_MS = 10_000;

type Rollback = Scope & Pick<ChangeQuestion, 'after' | 'since'>;

export const tooLarge = (): ApiError =>
  new ApiError(
    413,
    'too much has changed for one transaction',
    'name a longer prefix or a later time',
  );

function uncertain({ until, reason }: Span, missing: readonly string[]): ApiError {
  const why = `the old state is uncertain. ${reasonText(reason).slice(0, -1)}`;
  if (until.revision === FOREVER) return new ApiError(503, why, 'try again');
  const others =
    missing.length > 0 && reason !== 'untracked' ? `, or start ${missing.join(', ')}` : '';
  const time = new Date(until.at).toISOString();
  return new ApiError(
    409,
    why,
    `go back no further than revision ${until.revision} (${time})${others}`,
  );
}

/** What each key that has changed since the target was then. It has `access` if it was deleted. */
async function formerSides(
  search: SearchChanges,
  store: KeyStore,
  target: Rollback,
  revision: Revision,
): Promise<Map<ByteString, Side>> {
  const former = new Map<ByteString, Side>();
  let oldest: Revision | undefined;
  const deadlineMs = performance.now() + PLAN_MS;
  let bytes = 0;
  for (let before: Place | undefined = [revision, FOREVER]; before !== undefined; ) {
    if (performance.now() > deadlineMs) throw tooLarge();
    const page = await search(store, { ...target, before, limit: KEYS_MAX, isThorough: true });
    if (page.gaps[0])
      throw uncertain(
        page.gaps[0],
        page.missing.map(({ member }) => member),
      );
    for (const { key, position, sides } of page.changes) {
      if (key === ALL_KEYS) {
        const why = `the old state is uncertain: revision ${position} changed too much to record`;
        throw new ApiError(409, why, 'restore the keys from a backup');
      }
      oldest = position;
      const [side, after] = decodeSides(sides);
      const newer = former.get(key);
      bytes += sizeOf(side) - sizeOf(newer) + (former.has(key) ? 0 : KEY_COST + key.length);
      // The access rules at its deletion may be stricter than those at the target.
      const access = after ? newer?.access : copyOf(side?.access);
      former.set(key, side && { ...side, value: copyOf(side.value), access });
    }
    if (bytes > BYTES_MAX) throw tooLarge();
    before = page.next;
  }
  if (target.since === 0 || oldest === undefined) return former;
  // A leader's clock can go back, so later changes and gaps may have earlier times.
  return formerSides(search, store, { ...target, since: 0, after: oldest - 1 }, revision);
}

const sizeOf = (side: Side): number => side?.value?.length ?? 0;
const copyOf = (bytes: Uint8Array | undefined) => bytes && new Uint8Array(bytes);
const parentOf = (key: ByteString): ByteString => key.slice(0, key.lastIndexOf('/'));

/** In a tree, old data must not come back under other access rules. */
function checkAccess(read: (key: ByteString) => Side, puts: readonly SettingWrite[]): void {
  const restored = new Set(puts.map(({ key }) => key));
  for (const { key, access } of puts) {
    const [present, parent] = [read(key)?.access, parentOf(key)];
    if (access && present && Buffer.compare(access, present) !== 0) {
      const why = `'${keyText(key)}' was deleted, and created again with another ACL`;
      throw new ApiError(409, why, 'delete it, or give it its old ACL');
    }
    if (parent !== '' && !restored.has(parent) && read(parent) === undefined) {
      const why = `the parent '${keyText(parent)}' does not exist`;
      throw new ApiError(409, why, 'roll it back too, or create it with the right ACL');
    }
  }
}

const isSame = (a: Side, b: Side): boolean =>
  a?.value && b?.value ? a.form === b.form && Buffer.compare(a.value, b.value) === 0 : a === b;

/** Call it after a read index. */
export async function planRollback(
  replica: Replica,
  search: SearchChanges,
  store: KeyStore,
  rollback: Rollback,
): Promise<[RollbackPlan, SettingWrite[]]> {
  const { revision } = replica.state;
  const former = await formerSides(search, store, rollback, revision);
  const { state } = replica;
  const read = (key: ByteString) =>
    store.settings!.read((one) => state.get(store.keyspace, one), key, state);
  const steps: SettingDifference[] = [];
  const leftAlone: string[] = [];
  const [puts, deletes]: [SettingWrite[], SettingWrite[]] = [[], []];
  const deletedChildren = new Map<ByteString, number>();
  let bytes = 0;
  // Children come before their parents.
  for (const key of [...former.keys()].sort().reverse()) {
    const old = former.get(key);
    const present = read(key);
    const hasChildren = (present?.children ?? 0) > (deletedChildren.get(key) ?? 0);
    if (present?.isLeased || old?.isLeased || (old === undefined && hasChildren)) {
      leftAlone.unshift(keyText(key));
      continue;
    }
    if (key.length === NAME_LENGTH_MAX || (old && old.value === undefined)) {
      const why = `the old state of '${keyText(key)}' was not kept, because of its size or type`;
      throw new ApiError(409, why, 'roll back the other keys by name');
    }
    const ifRevision = present?.modRevision ?? 0;
    if (isSame(old, present)) continue;
    bytes += sizeOf(present);
    if (steps.length === KEYS_MAX || bytes > BYTES_MAX) throw tooLarge();
    steps.unshift({ key: keyText(key), ...shownSides([present, old]) });
    if (old) puts.unshift({ ...old, key, ifRevision });
    else {
      deletes.push({ key, ifRevision, value: undefined, form: '' });
      const parent = parentOf(key);
      deletedChildren.set(parent, (deletedChildren.get(parent) ?? 0) + 1);
    }
  }
  if (spaceOf(store)?.isTree) checkAccess(read, puts);
  const writes = [...deletes, ...puts];
  const id = createHash('sha256')
    .update(JSON.stringify([steps, writes.map((one) => one.ifRevision)]))
    .digest('base64url');
  return [{ id, revision, steps, leftAlone }, writes];
}
