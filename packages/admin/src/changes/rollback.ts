// Each change has the value before it. So the old state of a key is in its first change after the
// target, and a rollback needs no record from before the target.
import { NAME_LENGTH_MAX, type Span } from '@lockstep/journal/internal';
import type { ByteString, Revision } from '@lockstep/model';
import { type KeyStore, keyText, type Replica, type SettingWrite } from '@lockstep/replica';
import { reasonText } from '../history/gap-reasons.ts';
import { FOREVER } from '../history/question.ts';
import { ApiError } from '../route.ts';
import type { RollbackPlan, SettingDifference } from './api.ts';
import { ALL_KEYS, decodeSides, type Side, shownSides } from './format.ts';
import type { ChangeQuestion, Place, Scope } from './read-changes.ts';
import type { SearchChanges } from './search.ts';

const KEYS_MAX = 1000;
const BYTES_MAX = 16 * 1024 * 1024;
const PLAN_MS = 10_000;

export interface Rollback extends Scope, Pick<ChangeQuestion, 'after' | 'since'> {
  /** It is refused if a key has changed after this revision. */
  readonly ifRevision: Revision | undefined;
}

export const tooLarge = (): ApiError =>
  new ApiError(
    413,
    'too much has changed for one transaction',
    'name a longer prefix or a later time',
  );

const changedMeanwhile = (key: ByteString): ApiError =>
  new ApiError(
    409,
    `'${keyText(key)}' has changed meanwhile`,
    'nothing was changed; look at the new difference',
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

/** What each key that has changed since the target was then. */
async function formerSides(
  search: SearchChanges,
  store: KeyStore,
  { ifRevision = FOREVER, ...target }: Rollback,
  revision: Revision,
): Promise<Map<ByteString, Side>> {
  const former = new Map<ByteString, Side>();
  const newestAccess = new Map<ByteString, Uint8Array>();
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
        const why = `the old state is uncertain: the database was flushed at revision ${position}`;
        throw new ApiError(409, why, 'restore the keys from a backup');
      }
      if (position > ifRevision) throw changedMeanwhile(key);
      const [side] = decodeSides(sides);
      bytes += (side?.value?.length ?? 0) - (former.get(key)?.value?.length ?? 0);
      // A deleted key gets its last access rules, which may be stricter than those at the target.
      if (side?.access && !newestAccess.has(key))
        newestAccess.set(key, new Uint8Array(side.access));
      former.set(
        key,
        side && {
          ...side,
          value: side.value && new Uint8Array(side.value),
          access: newestAccess.get(key),
        },
      );
    }
    if (former.size > KEYS_MAX || bytes > BYTES_MAX) throw tooLarge();
    before = page.next;
  }
  return former;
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
  const steps: SettingDifference[] = [];
  const leftAlone: string[] = [];
  const [puts, deletes]: [SettingWrite[], SettingWrite[]] = [[], []];
  const deletedChildren = new Map<ByteString, number>();
  let bytes = 0;
  // Children come before their parents.
  for (const key of [...former.keys()].sort().reverse()) {
    const old = former.get(key);
    const present = store.settings!.read((one) => replica.state.get(store.keyspace, one), key);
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
    if (ifRevision > (rollback.ifRevision ?? FOREVER)) throw changedMeanwhile(key);
    if (isSame(old, present)) continue;
    bytes += present?.value?.length ?? 0;
    if (bytes > BYTES_MAX) throw tooLarge();
    steps.unshift({ key: keyText(key), ...shownSides([present, old]) });
    if (old) puts.unshift({ ...old, key, ifRevision });
    else {
      deletes.push({ key, ifRevision, value: undefined, form: '' });
      const parent = key.slice(0, key.lastIndexOf('/'));
      deletedChildren.set(parent, (deletedChildren.get(parent) ?? 0) + 1);
    }
  }
  return [{ revision, steps, leftAlone }, [...deletes, ...puts]];
}
