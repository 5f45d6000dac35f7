import { LIMITS } from '@lockstep/model';
import { caughtUp, type KeyStore, keyBytes, keyText, submitted } from '@lockstep/replica';
import {
  encodeTrack,
  keepsVersions,
  PREFIX_BYTES_MAX,
  TRACKED_MAX,
  trackedOf,
} from '@lockstep/state-machine';
import { reasonOf } from '../audit.ts';
import type { ClusterMonitor } from '../cluster-monitor.ts';
import { reasonText } from '../history/gap-reasons.ts';
import { FOREVER } from '../history/question.ts';
import { checkWritable, storeNamed, submitWrite } from '../keys/key-access.ts';
import { KeyAcls } from '../keys/key-acls.ts';
import type { LockMonitor } from '../locks/lock-monitor.ts';
import { OneAtATime } from '../one-at-a-time.ts';
import { wholeNumber } from '../replica-calls.ts';
import { type ApiCall, ApiError, type ApiRoute } from '../route.ts';
import { sendHeaders, sendSliced } from '../send.ts';
import { mayReadKey, spaceOf } from '../tenants/tenant-scope.ts';
import type { ChangeList, EraseReply, RollbackPlan, TrackedList } from './api.ts';
import { eraseValues } from './erase.ts';
import { NearMisses } from './near-misses.ts';
import type { Scope, SearchChanges } from './question.ts';
import { planRollback, tooLarge } from './rollback.ts';
import { changeSearch, trackedSince, undoneSpans } from './search.ts';
import { shownChange } from './shown.ts';

const LIMIT_DEFAULT = 100;
const LIMIT_MAX = 1000;
const CATCH_UP_MS = 3000;

type Fields = ApiCall['body'];

export function changeRoutes(monitor: LockMonitor, cluster: ClusterMonitor): ApiRoute[] {
  const changes = new Changes(monitor, cluster);
  const line = new OneAtATime();
  const search = (
    method: ApiRoute['method'],
    path: string,
    answer: (call: ApiCall, fields: Fields) => Promise<object>,
  ): ApiRoute => ({
    method,
    path,
    tenants: true,
    answer: (call) =>
      line.run(call.tenant, async () => {
        if (call.response.destroyed) return undefined;
        await caughtUp(monitor.replica);
        await monitor.loaded();
        const fields = method === 'GET' ? Object.fromEntries(call.query) : call.body;
        return sendSliced(call.response, await answer(call, fields));
      }),
  });
  return [
    { method: 'GET', path: '/api/tracked', answer: () => changes.tracked() },
    { method: 'POST', path: '/api/tracked', answer: (call) => changes.track(call) },
    { method: 'POST', path: '/api/erase', answer: (call) => changes.erase(call) },
    search('GET', '/api/changes', (call, fields) => changes.list(call, fields)),
    search('GET', '/api/rollback', (call, fields) => changes.rollBack(call, fields, false)),
    search('POST', '/api/rollback', (call, fields) => changes.rollBack(call, fields, true)),
  ];
}

function warningOf({ settings }: KeyStore, name: string): { warning?: string } {
  const warning = settings?.warningFor?.(name);
  return warning === undefined ? {} : { warning };
}

class Changes {
  readonly #monitor: LockMonitor;
  readonly #cluster: ClusterMonitor;
  readonly #search: SearchChanges;
  readonly #awaitMembers: ((question: null) => Promise<unknown>) | undefined;

  constructor(monitor: LockMonitor, cluster: ClusterMonitor) {
    this.#monitor = monitor;
    this.#cluster = cluster;
    this.#search = changeSearch(monitor, cluster.clients?.calls);
    this.#awaitMembers = cluster.clients?.calls.declare(
      'catch up',
      () => caughtUp(monitor.replica),
      CATCH_UP_MS,
    );
  }

  async tracked(): Promise<TrackedList> {
    const { replica, changes } = this.#monitor;
    await caughtUp(replica);
    const tracked = trackedOf(replica.state).map(({ keyspace, prefix, ...since }) => ({
      protocol: changes.stores.find((one) => one.keyspace.id === keyspace)?.name ?? `${keyspace}`,
      prefix: keyText(prefix),
      ...since,
    }));
    return { tracked };
  }

  async track(call: ApiCall): Promise<TrackedList> {
    const { replica } = this.#monitor;
    const { remove: removes = false, reason } = call.body;
    const [store, { name: prefix, isPrefix }] = this.#scopeOf(call, call.body);
    if (!isPrefix || typeof removes !== 'boolean')
      throw new ApiError(400, 'give a prefix, and true or false for remove');
    if (!store.settings) throw new ApiError(400, `${store.name} cannot be tracked`);
    if (spaceOf(store)?.isTree && !prefix.startsWith('/'))
      throw new ApiError(400, `a ${store.name} prefix begins with a slash`);
    const outcome = await submitted(
      replica,
      encodeTrack({ keyspace: store.keyspace.id, prefix, removes }),
    );
    if (outcome.kind === 'void') throw new ApiError(503, `not applied: ${outcome.reason}`);
    if (outcome.result === 'full')
      throw new ApiError(
        409,
        `${TRACKED_MAX} prefixes are tracked`,
        'replace some by a shorter one',
      );
    if (outcome.result === 'changed') {
      const action = `${removes ? 'stop tracking' : 'track'} ${store.name} prefix`;
      call.audit({ action, subject: keyText(prefix), reason: reasonOf(reason) });
    } else if (removes) throw notTracked(store, prefix);
    // A member adds authors to its commands only once it has applied this one.
    if (!removes) await this.#awaitMembers?.(null);
    return { ...(await this.tracked()), ...(!removes && warningOf(store, prefix)) };
  }

  async erase(call: ApiCall): Promise<EraseReply> {
    const { replica } = this.#monitor;
    const [store, scope] = this.#scopeOf(call, call.body);
    await caughtUp(replica);
    if (!keepsVersions(replica.state, store.keyspace))
      throw new ApiError(400, `the changes of ${store.name} cannot be erased`);
    const misses = new NearMisses(replica, this.#search, store);
    const reply = await eraseValues(replica, call, store, scope, misses);
    const action = `erase old values of ${store.name} ${scope.isPrefix ? 'prefix' : 'key'}`;
    call.audit({ action, subject: keyText(scope.name), reason: reasonOf(call.body.reason) });
    return reply;
  }

  async list(call: ApiCall, fields: Fields): Promise<ChangeList> {
    const { state } = this.#monitor.replica;
    const [store, scope] = this.#scopeOf(call, fields);
    const limit = wholeNumber('limit', fields.limit) ?? LIMIT_DEFAULT;
    if (limit < 1 || limit > LIMIT_MAX) throw new ApiError(400, `limit must be 1 to ${LIMIT_MAX}`);
    const since = wholeNumber('since', fields.since) ?? 0;
    const cursor = /^(\d{1,16})-(\d{1,16})$/.exec(
      String(fields.before || `${state.revision}-${FOREVER}`),
    );
    if (cursor === null || Number(cursor[1]) > state.revision)
      throw new ApiError(400, 'before is not a cursor', 'pass the one from the previous answer');
    const before = [Number(cursor[1]), Number(cursor[2])] as const;
    const acls = new KeyAcls(this.#monitor.replica, store, call);
    if (!scope.isPrefix) acls.requireKey(scope.name);
    sendHeaders(call.response);
    const question = { ...scope, after: 0, since, before, limit, isThorough: scope.isPrefix };
    const { changes, gaps, next, missing } = await this.#search(store, question);
    const undone = undoneSpans(state).filter(
      ({ from, until }) =>
        from.revision < before[0] && until.revision > (next?.[0] ?? 0) && until.at >= since,
    );
    return {
      tracked: trackedSince(state, store, scope.name) !== undefined,
      changes: changes
        .filter(({ kind, key }) => kind === 'bulk' || mayReadKey(call.tenant, store, key))
        .filter((one) => acls.allowsChange(one))
        .map((one) => shownChange(store, one, call.tenant)),
      gaps: [...gaps, ...undone]
        .sort((a, b) => b.until.revision - a.until.revision)
        .map(({ from, until, reason }) => ({
          from: from.at,
          until: Math.min(until.at, state.wall),
          reason: reasonText(reason),
        })),
      ...(next && { next: next.join('-') }),
      missing,
      ...warningOf(store, scope.name),
    };
  }

  async rollBack(call: ApiCall, fields: Fields, applies: boolean): Promise<RollbackPlan> {
    const { replica } = this.#monitor;
    const [store, scope] = this.#scopeOf(call, fields);
    const [toRevision, toTime] = ['toRevision', 'toTime'].map((name) =>
      wholeNumber(name, fields[name]),
    );
    if ((toRevision === undefined) === (toTime === undefined))
      throw new ApiError(400, 'give either toRevision or toTime');
    if (applies && typeof fields.ifPlan !== 'string')
      throw new ApiError(400, 'ifPlan is missing', 'pass the id from GET /api/rollback');
    const { revision: now } = replica.state;
    if ((toRevision ?? 0) > now)
      throw new ApiError(400, `that revision is in the future; it is ${now} now`);
    if ((toTime ?? 0) > this.#cluster.wallMs)
      throw new ApiError(400, 'that time is in the future', 'check the date and zone');
    if (!trackedSince(replica.state, store, scope.name)) throw notTracked(store, scope.name);
    const target = { ...scope, after: toRevision ?? 0, since: (toTime ?? -1) + 1 };
    const acls = new KeyAcls(replica, store, call);
    const [planned, writes] = await planRollback(replica, this.#search, store, target, acls);
    const plan = { ...planned, ...warningOf(store, scope.name) };
    if (applies && fields.ifPlan !== plan.id) throw changedMeanwhile();
    if (applies && plan.unrestored && fields.partial !== true) throw incomplete(plan);
    if (writes.length === 0)
      return {
        ...plan,
        ...(await new NearMisses(replica, this.#search, store).explain(call, target)),
      };
    if (call.tenant) for (const { key } of writes) checkWritable(call.tenant, store, key);
    const command = store.settings!.encode(writes);
    if (command.length > LIMITS.commandBytesMaxEtcd) throw tooLarge();
    if (!applies) return plan;
    // The command compares only the keys that it writes. This covers the others, and all ACLs.
    const condition = { ...scope, keyspace: store.keyspace.id, revision: plan.revision };
    const [outcome, revision] = await submitWrite(
      replica,
      call,
      store,
      'rollback',
      command,
      condition,
    );
    if (outcome !== 'changed') throw changedMeanwhile();
    const action = `roll back ${store.name} ${scope.isPrefix ? 'prefix' : 'key'}`;
    call.audit({ action, subject: keyText(scope.name), reason: reasonOf(fields.reason) });
    return { ...plan, revision };
  }

  #scopeOf(call: ApiCall, { protocol, key, prefix }: Fields): [KeyStore, Scope] {
    const store = storeNamed(this.#monitor.changes.stores, protocol, call);
    const isPrefix = prefix !== undefined;
    const given = isPrefix ? prefix : key;
    if (typeof given !== 'string' || (isPrefix && key !== undefined))
      throw new ApiError(400, 'give either a key or a prefix');
    const name = keyBytes(given);
    if (isPrefix && name.length > PREFIX_BYTES_MAX)
      throw new ApiError(400, `a prefix has at most ${PREFIX_BYTES_MAX} bytes`);
    const rights = call.tenant?.rights();
    if (!mayReadKey(call.tenant, store, name))
      throw new ApiError(
        403,
        `tenant ${rights!.name} may not read this ${store.name} key or prefix`,
      );
    return [store, { protocol: store.name, name, isPrefix, tenant: rights?.id }];
  }
}

const changedMeanwhile = (): ApiError =>
  new ApiError(409, 'a key has changed meanwhile', 'nothing was rolled back; try again');

const incomplete = ({ unrestored, obstacles }: RollbackPlan): ApiError =>
  new ApiError(
    409,
    obstacles?.[0]?.reason ??
      `'${unrestored![0]}' cannot be rolled back, because of a lease, a lock or a child`,
    'nothing was rolled back; pass `partial` to roll back the other keys',
  );

const notTracked = (store: KeyStore, name: string): ApiError =>
  new ApiError(
    404,
    `'${keyText(name)}' is not tracked in ${store.name}`,
    '`lockstep track` lists the prefixes; check --protocol, and a final slash',
  );
