// The endpoints that read services and checks.
import type { ByteString } from '@lockstep/model';
import type { LiveRecord } from '@lockstep/state-machine';
import type { Listing } from '../../local/prefix-scans.ts';
import { isPinned, plainId } from '../../state/machines.ts';
import { CATALOG } from '../../state/services/catalog.ts';
import { findOwn } from '../../state/services/pinning.ts';
import {
  CATALOG_REVISIONS,
  type Check,
  type Item,
  LAST_REMOVAL,
  LAST_SERVICE_CHANGE,
  type Service,
  storedName,
} from '../../state/services/records.ts';
import { readablePrefixes } from '../../state/tenant-view.ts';
import { type Call, chained, jsonReply, textReply } from '../../wire/call.ts';
import { RequestError } from '../../wire/errors.ts';
import { textOf, withoutMarkup } from '../../wire/json.ts';
import { type ReadOptions, readOptionsOf } from '../../wire/read-options.ts';
import { switchOf } from '../../wire/switch.ts';
import { valuesOf } from '../../wire/target.ts';
import { type Context, ownId, tenantFor } from '../context.ts';
import { agentService, catalogService, healthCheck, healthService, tagsOf } from './json.ts';

/** A service with its checks, or one check of no service. */
interface Instance {
  readonly service: LiveRecord<Service> | undefined;
  readonly checks: LiveRecord<Check>[];
}

interface View {
  /** Default: all names. */
  readonly name?: ByteString;
  /** It shows no check, so its index follows only the services. */
  readonly onlyServices?: true;
  readonly brackets: '[]' | '{}';
  /** The JSON of the items or fields, in groups that each take one step. */
  groups(instances: Iterable<Instance>): Iterable<readonly string[]>;
}

/** Each would narrow the result or wait for it, so it must not be ignored. */
const NOT_UNDERSTOOD = ['filter', 'node-meta', 'peer', 'sameness-group', 'hash'];

function optionsOf({ query }: Call): ReadOptions {
  const name = NOT_UNDERSTOOD.find((one) => valuesOf(query, one).some((value) => value !== ''));
  if (name === undefined) return readOptionsOf(query);
  const step = 'Select by name, ?tag and ?passing, and wait with ?index.';
  throw new RequestError(400, `The parameter ${name} is not supported. ${step}`);
}

const json = (value: unknown): string => withoutMarkup(JSON.stringify(value));
const field = (name: ByteString, value: unknown): string => `${json(textOf(name))}:${json(value)}`;

function* instancesIn(listings: readonly Listing[]): Iterable<Instance> {
  let open: Instance | undefined;
  for (const [, record] of chained(listings as Listing<Item>[])) {
    const { value } = record;
    if (value.kind === 'service' || value.serviceId === '') {
      if (open !== undefined) yield open;
      const service = value.kind === 'service' ? (record as LiveRecord<Service>) : undefined;
      open = { service, checks: [] };
    }
    if (value.kind === 'check') open?.checks.push(record as LiveRecord<Check>);
  }
  if (open !== undefined) yield open;
}

function* bodyOf(view: View, listings: readonly Listing[]): Iterable<string> {
  let separator = '';
  yield view.brackets[0]!;
  for (const group of view.groups(instancesIn(listings))) {
    yield group.length === 0 ? '' : separator + group.join();
    if (group.length > 0) separator = ',';
  }
  yield view.brackets[1]!;
}

const each = (texts: (instance: Instance) => readonly string[]): View['groups'] =>
  function* (instances) {
    for (const instance of instances) yield texts(instance);
  };

/** The lists under agent/ have no index, and never wait. */
function serve(context: Context, call: Call, view: View): void {
  if (view.name === '') throw new RequestError(400, 'Missing service name');
  const prefix = view.name === undefined ? '' : `${storedName(view.name)} `;
  const isAgent = call.path.startsWith('/v1/agent/');
  const options = optionsOf(call);
  const mode = options.consistency === 'default' ? 'leader' : options.consistency;
  context.queries.serve(call, isAgent ? { ...options, index: 0 } : options, {
    keyspace: CATALOG,
    key: prefix,
    isPrefix: true,
    // A tenant's prefix with a space would reach into the ids of a name that it does not own.
    prefixes: () =>
      readablePrefixes(tenantFor(context, call), prefix).filter(
        (one) => one === prefix || !one.includes(' '),
      ),
    ignores: (key) =>
      (view.onlyServices && key.split(' ').length !== 2) ||
      tenantFor(context, call)?.mayRecord('read', CATALOG, key) === false,
    indexes(state, listings) {
      const last = view.onlyServices ? LAST_SERVICE_CHANGE : LAST_REMOVAL;
      const written = view.onlyServices ? [] : listings.map(({ newest }) => newest);
      const changedAt = Math.max(state.get(CATALOG_REVISIONS, last)?.value ?? 0, ...written);
      return { index: Math.max(1, changedAt), changedAt };
    },
    answer: (_, headers, listings) => ({
      ...jsonReply(
        bodyOf(view, listings),
        isAgent ? [] : [...headers, 'X-Consul-Effective-Consistency', mode],
      ),
      items: listings.reduce((sum, { size }) => sum + size, 0),
    }),
  });
}

/** Tags match in any case, and an instance must have all of them. */
function tagFilter({ query }: Call): (service: LiveRecord<Service>) => boolean {
  const wanted = [...new Set(valuesOf(query, 'tag').map((tag) => textOf(tag).toLowerCase()))];
  return ({ value }) => {
    const tags = new Set(tagsOf(value).map((tag) => tag.toLowerCase()));
    return wanted.every((tag) => tags.has(tag));
  };
}

/** Spellings of one name are neighbours, but each has its own field. */
function* namesWithTags(instances: Iterable<Instance>): Iterable<readonly string[]> {
  const tags = new Map<ByteString, Set<string>>();
  const fields = (): string[] => [...tags].map(([name, all]) => field(name, [...all]));
  let open: ByteString | undefined;
  for (const { service } of instances) {
    const isNext = service !== undefined && storedName(service.value.name) !== open;
    yield isNext ? fields() : [];
    if (service === undefined) continue;
    if (isNext) tags.clear();
    const { name } = service.value;
    open = storedName(name);
    if (!tags.has(name)) tags.set(name, new Set());
    for (const tag of tagsOf(service.value)) tags.get(name)!.add(tag);
  }
  yield fields();
}

export function listNames(context: Context, call: Call): void {
  serve(context, call, { onlyServices: true, brackets: '{}', groups: namesWithTags });
}

export function listCatalog(context: Context, call: Call, name: ByteString): void {
  const hasTags = tagFilter(call);
  const groups = each(({ service }) =>
    hasTags(service!) ? [json(catalogService(service!, context.datacenter))] : [],
  );
  serve(context, call, { name, brackets: '[]', groups });
}

export function listHealth(context: Context, call: Call, name: ByteString): void {
  const [hasTags, onlyPassing] = [tagFilter(call), switchOf(call.query, 'passing')];
  const groups = each(({ service, checks }) => {
    if (onlyPassing && checks.some(({ value }) => value.status !== 'passing')) return [];
    return hasTags(service!) ? [json(healthService(service!, checks, context.datacenter))] : [];
  });
  serve(context, call, { name, brackets: '[]', groups });
}

const checksIn = (status: string): View['groups'] =>
  each(({ service, checks }) =>
    checks
      .filter(({ value }) => status === 'any' || value.status === status)
      .map((check) => json(healthCheck(check, service?.value))),
  );

export function listServiceChecks(context: Context, call: Call, name: ByteString): void {
  serve(context, call, { name, brackets: '[]', groups: checksIn('any') });
}

export function listChecksInState(context: Context, call: Call, status: ByteString): void {
  if (status === '') throw new RequestError(400, 'Missing check state');
  serve(context, call, { brackets: '[]', groups: checksIn(status) });
}

/** Of an id that several machines use, an agent lists only its own instance. */
function agentField(context: Context, call: Call, { id }: Item, value: object): string[] {
  const isOthers = isPinned(id) && id !== ownId(context, call, plainId(id));
  return isOthers ? [] : [field(plainId(id), value)];
}

export function listAgentServices(context: Context, call: Call): void {
  const groups = each(({ service }) =>
    service ? agentField(context, call, service.value, agentService(service.value)) : [],
  );
  serve(context, call, { brackets: '{}', groups });
}

export function listAgentChecks(context: Context, call: Call): void {
  const groups = each(({ service, checks }) =>
    checks.flatMap((check) => {
      const shown = { ...healthCheck(check, service?.value), CreateIndex: 0, ModifyIndex: 0 };
      return agentField(context, call, check.value, shown);
    }),
  );
  serve(context, call, { brackets: '{}', groups });
}

export function getAgentService(context: Context, call: Call, id: ByteString): void {
  if (id === '') throw new RequestError(400, 'Missing service ID');
  context.queries.whenCurrent(call, optionsOf(call), () => {
    const [key, record] = findOwn(context.replica.state, 'service', ownId(context, call, id)) ?? [];
    if (record && tenantFor(context, call)?.mayRecord('read', CATALOG, key!) !== false) {
      call.reply(jsonReply(json(agentService(record.value))));
    } else call.reply(textReply(404, `unknown service ID: ${textOf(id)}`));
  });
}
