import { type ByteString, LIMITS } from '@lockstep/model';
import {
  type Adapter,
  caughtUp,
  type KeyStore,
  type KeyWrite,
  keyBytes,
  keyText,
  type Replica,
} from '@lockstep/replica';
import type { ChangeEvent } from '@lockstep/state-machine';
import type {
  KeyChangeReply,
  KeyEntry,
  KeyHistory,
  KeyList,
  KeyRecord,
  ProtocolList,
} from '../api.ts';
import { quoted } from '../bridges/places.ts';
import { trackedSince } from '../changes/search.ts';
import { clientOf } from '../clients/admin-client.ts';
import { inSlices, wholeNumber } from '../replica-calls.ts';
import { type ApiCall, ApiError, type ApiRoute } from '../route.ts';
import { sendHeaders, sendSliced } from '../send.ts';
import { chrootOf, mayReadKey, spaceOf } from '../tenants/tenant-scope.ts';
import { parseBytes } from './json-bytes.ts';
import { checkWritable, storeNamed, submitWrite } from './key-access.ts';
import { KeyAcls } from './key-acls.ts';
import { listKeys } from './key-listing.ts';
import { checkRevision, readAt, recordOf } from './key-records.ts';
import { KeyWatch } from './key-watch.ts';

export type KeySource = Pick<Adapter<never>, 'keys'>;

const PAGE_ENTRIES = 200;
const PAGE_ENTRIES_MAX = 1000;
/** The approximate size limit of a page with values. */
const PAGE_BYTES = 1024 * 1024;

/** The routes that read, change and watch the keys of every adapter. */
export function keyRoutes(replica: Replica, adapters: readonly KeySource[]): ApiRoute[] {
  const keys = new Keys(replica, adapters);
  // JSON escapes can take six bytes per input byte.
  const bodyBytesMax = 6 * LIMITS.entryBytesMax;
  return [
    {
      method: 'GET',
      path: '/api/protocols',
      tenants: true,
      answer: async ({ tenant }) => keys.protocols(tenant !== undefined, tenant?.rights().database),
    },
    {
      method: 'GET',
      path: '/api/keys',
      tenants: true,
      answer: async (call) => sendSliced(call.response, await keys.list(call)),
    },
    { method: 'GET', path: '/api/key', tenants: true, answer: (call) => keys.read(call) },
    {
      method: 'GET',
      path: '/api/key/history',
      tenants: true,
      answer: (call) => keys.history(call),
    },
    { method: 'GET', path: '/api/watch', tenants: true, answer: (call) => keys.watch(call) },
    {
      method: 'POST',
      path: '/api/key',
      tenants: true,
      bodyBytesMax,
      answer: (call) => keys.change(call),
    },
  ];
}

function keyOf(given: unknown): ByteString {
  if (typeof given === 'string') return keyBytes(given);
  throw new ApiError(400, 'the request names no key');
}

function readableKey({ query, tenant }: ApiCall, store: KeyStore, { state }: Replica): ByteString {
  const key = keyOf(query.get('key'));
  if (mayReadKey(tenant, store, key)) return key;
  const own = (chrootOf(tenant!.rights(), spaceOf(store)) ?? '') + key;
  if (mayReadKey(tenant, store, own) && store.read(state, own) !== undefined) return own;
  throw new ApiError(403, `tenant ${tenant!.rights().name} does not own this key`);
}

function pageLimit({ query }: ApiCall): number {
  return Math.min(wholeNumber('limit', query.get('limit')) || PAGE_ENTRIES, PAGE_ENTRIES_MAX);
}

class Keys {
  readonly #replica: Replica;
  readonly #adapters: readonly KeySource[];

  constructor(replica: Replica, adapters: readonly KeySource[]) {
    this.#replica = replica;
    this.#adapters = adapters;
  }

  /** Additional stores are listed while they have keys. A tenant gets only its own database. */
  protocols(onlyFirst: boolean, database?: number): ProtocolList {
    const { state } = this.#replica;
    const isOwn = ({ tenants: rule }: KeyStore['keyspace']): boolean =>
      database !== undefined && rule !== 'shared' && rule?.database === database;
    const protocols = this.#adapters.flatMap(({ keys = [] }) =>
      keys
        .filter(
          ({ keyspace }, at) =>
            at === 0 || isOwn(keyspace) || (!onlyFirst && state.size(keyspace) > 0),
        )
        .map(({ name, keyspace }, at) => ({
          name,
          history: keyspace.history,
          ...(at > 0 && { partOf: keys[0]!.name }),
        })),
    );
    return { protocols };
  }

  async list(call: ApiCall): Promise<KeyList> {
    const { query } = call;
    const store = this.#store(query.get('protocol'), call);
    const prefix = keyBytes(query.get('prefix') ?? '');
    const after = query.get('after') ? keyOf(query.get('after')) : undefined;
    const [limit, flat] = [pageLimit(call), query.get('flat') === '1'];
    const clusterMs = await caughtUp(this.#replica);
    const acls = new KeyAcls(this.#replica, store, call);
    // An empty list would say that the node has no children.
    const parent = prefix.slice(0, -1);
    if (prefix.endsWith('/') && mayReadKey(call.tenant, store, parent)) acls.requireKey(parent);
    sendHeaders(call.response);
    const work = listKeys(
      this.#replica.state,
      store,
      { prefix, after, limit, flat },
      call.tenant?.rights(),
      acls,
    );
    const listed = await inSlices(call, work);
    const { state } = this.#replica;
    const entries: KeyEntry[] = [];
    let taken = 0;
    for (let bytes = 0; taken < Math.min(limit, listed.length) && bytes < PAGE_BYTES; taken++) {
      const { key, folder } = listed[taken]!;
      const content = flat ? store.read(state, key) : undefined;
      if (flat && content === undefined) continue;
      const record = content && acls.allowsKey(key) && recordOf(state, key, content, clusterMs);
      entries.push({ key: keyText(key), folder, ...(record && { record }) });
      bytes += key.length + (content?.value.length ?? 0);
    }
    const next = taken < listed.length && { next: keyText(listed[taken - 1]!.key) };
    return { revision: state.revision, entries, ...next };
  }

  async read(call: ApiCall): Promise<KeyRecord> {
    const { query } = call;
    const store = this.#store(query.get('protocol'), call);
    const key = readableKey(call, store, this.#replica);
    const revision = wholeNumber('revision', query.get('revision'));
    const clusterMs = await caughtUp(this.#replica);
    new KeyAcls(this.#replica, store, call).requireKey(key);
    const content = revision
      ? await readAt(this.#replica, store, key, revision)
      : store.read(this.#replica.state, key);
    if (content === undefined) throw noKey(store, key, revision);
    return recordOf(this.#replica.state, key, content, revision ? undefined : clusterMs);
  }

  async history(call: ApiCall): Promise<KeyHistory> {
    const store = this.#store(call.query.get('protocol'), call);
    const key = readableKey(call, store, this.#replica);
    const before = wholeNumber('before', call.query.get('before'));
    const limit = pageLimit(call);
    await caughtUp(this.#replica);
    const { state } = this.#replica;
    checkRevision(state, store, state.revision);
    const kept = state.versionsBefore(store.keyspace, key, before || state.revision + 1, limit + 1);
    const versions = kept.map(({ revision, live }) => ({ revision, deleted: !live }));
    return { versions: versions.slice(0, limit), more: versions.length > limit };
  }

  async watch(call: ApiCall): Promise<undefined> {
    const { query, request, response, tenant } = call;
    const store = this.#store(query.get('protocol'), call);
    const only = query.has('key') ? readableKey(call, store, this.#replica) : undefined;
    const prefix = keyBytes(query.get('prefix') ?? '');
    const since = wholeNumber('since', query.get('since'));
    const ownPrefix = ((tenant && chrootOf(tenant.rights(), spaceOf(store))) ?? '') + prefix;
    const acls = new KeyAcls(this.#replica, store, call);
    const matches = (key: ByteString, event?: ChangeEvent): boolean =>
      (only === undefined ? key.startsWith(prefix) || key.startsWith(ownPrefix) : key === only) &&
      mayReadKey(tenant, store, key) &&
      (event ? acls.allowsEvent(key, event) : acls.allowsKey(key));
    await caughtUp(this.#replica);
    if (only !== undefined) acls.requireKey(only);
    if (tenant?.mayWatch() === false) throw new ApiError(429, 'the tenant has too many watches');
    const client = clientOf(request.socket);
    if (client !== undefined) {
      client.watches++;
      response.once('close', () => client.watches--);
    }
    await new KeyWatch(this.#replica, store, matches, response).run(since);
    return undefined;
  }

  async change(call: ApiCall): Promise<KeyChangeReply> {
    const { body, audit, tenant } = call;
    const store = this.#store(body.protocol, call);
    const key = keyOf(body.key);
    if (tenant !== undefined) checkWritable(tenant, store, key);
    const write = await this.#writeOf(store, key, body);
    const command = store.encode(this.#replica.state, { ...write, byTenant: !!tenant });
    if ('refused' in command) throw new ApiError(400, command.refused);
    const [outcome, revision] = await submitWrite(this.#replica, call, store, body.action, command);
    if (outcome === 'conflict') {
      throw new ApiError(409, `${quoted(key)} has changed meanwhile`, 'read it again');
    }
    const changed = outcome === 'changed';
    const reason = typeof body.reason === 'string' ? body.reason : undefined;
    const action = body.action === 'rollback' ? 'roll back' : body.action;
    if (changed) audit({ action: `${action} ${store.name} key`, subject: keyText(key), reason });
    const isDropped = tenant && reason && !trackedSince(this.#replica.state, store, key);
    return { revision, changed, ...(isDropped && { reasonDropped: true }) };
  }

  async #writeOf(store: KeyStore, key: ByteString, body: ApiCall['body']): Promise<KeyWrite> {
    const ifRevision = wholeNumber('ifRevision', body.ifRevision);
    if (body.action === 'delete') return { key, value: undefined, ifRevision, keepsLease: false };
    if (body.action === 'put') {
      const value = parseBytes(body.value);
      if (value !== undefined) return { key, value, ifRevision, keepsLease: false };
      throw new ApiError(400, 'value must be {"text": …} or {"base64": …}');
    }
    const revision = wholeNumber('revision', body.revision);
    if (body.action !== 'rollback' || !revision) {
      throw new ApiError(400, 'action must be put, delete, or rollback with a revision');
    }
    await caughtUp(this.#replica);
    const former = await readAt(this.#replica, store, key, revision);
    if (former === undefined) throw noKey(store, key, revision);
    // A rollback must not detach the key from its current lease.
    const present = store.read(this.#replica.state, key);
    const keepsLease = present !== undefined && present.lease !== 0;
    const unchanged = ifRevision ?? present?.modRevision ?? 0;
    return { key, value: former.value, ifRevision: unchanged, keepsLease };
  }

  #store(name: unknown, call: ApiCall): KeyStore {
    const stores = this.#adapters.flatMap(({ keys = [] }) => keys);
    return storeNamed(stores, name, call);
  }
}

function noKey(store: KeyStore, key: ByteString, revision: number | undefined): ApiError {
  const when = revision ? ` at revision ${revision}` : '';
  return new ApiError(404, `${store.name} has no key ${quoted(key)}${when}`);
}
