// A mistyped name has no changes, so its rollback would succeed and leave the bad value in place.
// These searches tell such a name from one whose keys are already as they should be.
import type { ByteString } from '@lockstep/model';
import { type KeyStore, keyText, type Replica } from '@lockstep/replica';
import { trackedOf } from '@lockstep/state-machine';
import { FOREVER } from '../history/question.ts';
import { listKeys } from '../keys/key-listing.ts';
import { inSlices } from '../replica-calls.ts';
import type { ApiCall } from '../route.ts';
import { spaceOf } from '../tenants/tenant-scope.ts';
import type { RollbackPlan } from './api.ts';
import type { Change, ChangeQuestion, Scope, SearchChanges } from './question.ts';

const PAGE_CHANGES = 1000;

type Period = Partial<Pick<ChangeQuestion, 'after' | 'since' | 'before'>>;

export class NearMisses {
  readonly #replica: Replica;
  readonly #search: SearchChanges;
  readonly #store: KeyStore;

  constructor(replica: Replica, search: SearchChanges, store: KeyStore) {
    this.#replica = replica;
    this.#search = search;
    this.#store = store;
  }

  /** One page of the newest changes, without flushes and erasures. */
  async recorded(scope: Scope & Period): Promise<Change[]> {
    const always = { after: 0, since: 0, before: [this.#replica.state.revision, FOREVER] as const };
    const question = { ...always, ...scope, limit: PAGE_CHANGES, isThorough: false };
    const { changes } = await this.#search(this.#store, question);
    return changes.filter(({ kind }) => kind === 'change');
  }

  /** The key's name as a folder, if a change in that folder `counts`. */
  async folderOf(
    scope: Scope & Period,
    counts: (change: Change) => boolean = () => true,
  ): Promise<string | undefined> {
    for (const separator of scope.isPrefix ? '' : this.#store.separators) {
      const name = scope.name + separator;
      const changes = await this.recorded({ ...scope, name, isPrefix: true });
      if (changes.some((one) => one.key !== scope.name && counts(one))) return keyText(name);
    }
    return undefined;
  }

  /** For a rollback that has nothing to write. */
  async explain(
    call: ApiCall,
    target: Scope & Period,
  ): Promise<Pick<RollbackPlan, 'unmatched' | 'changedFolder'>> {
    // An earlier rollback may have done the work.
    if ((await this.recorded(target)).length > 0) return {};
    const { name, isPrefix } = target;
    const present = this.#store.read(this.#replica.state, name);
    const changedFolder = await this.folderOf(target);
    if (changedFolder !== undefined)
      return { changedFolder, ...(!present?.value.length && { unmatched: true }) };
    const isKnown =
      present !== undefined ||
      (isPrefix && (await this.#isKnownPrefix(call, name))) ||
      (await this.recorded({ ...target, after: 0, since: 0 })).length > 0;
    return isKnown ? {} : { unmatched: true };
  }

  async #isKnownPrefix(call: ApiCall, prefix: ByteString): Promise<boolean> {
    const [{ state }, store] = [this.#replica, this.#store];
    const isTracked = trackedOf(state).some(
      (one) => one.keyspace === store.keyspace.id && one.prefix === prefix,
    );
    if (isTracked && !store.settings?.warningFor?.(prefix)) return true;
    if (spaceOf(store)?.isTree && store.read(state, prefix.replace(/\/$/, ''))) return true;
    const query = { prefix, after: undefined, limit: 1, flat: false };
    const keys = await inSlices(call, listKeys(state, store, query, call.tenant?.rights()));
    return keys.length > 0;
  }
}
