import type { ByteString } from '@lockstep/model';
import type { StateView } from '@lockstep/state-machine';
import type { Tenant } from '@lockstep/tenants';
import type { Listing } from '../local/prefix-scans.ts';
import { Draft } from '../state/draft.ts';
import { ENTRIES, type Entry, KEY_BYTES_MAX, type Pair } from '../state/keyspaces.ts';
import { holdOf } from '../state/locks/recognize.ts';
import { isWrite, type Operation, VERBS, type Verb } from '../state/operation.ts';
import { readablePrefixes } from '../state/tenant-view.ts';
import { type Evaluation, evaluate, type Failure, SCANNED_KEYS_MAX } from '../state/verbs.ts';
import {
  type Call,
  chained,
  JSON_TYPE,
  jsonReply,
  type Reply,
  TOKEN_HEADER,
} from '../wire/call.ts';
import {
  BRIDGED,
  EVADES_BRIDGE,
  NO_NAMESPACES,
  NO_SPACE,
  notServed,
  RequestError,
} from '../wire/errors.ts';
import { bytesOf, JsonFields, parseJson, quoted, withoutMarkup } from '../wire/json.ts';
import { toIndex } from '../wire/numbers.ts';
import { type ReadOptions, readOptionsOf } from '../wire/read-options.ts';
import { canonicalId } from '../wire/session-id.ts';
import { type Context, tenantFor } from './context.ts';
import { entryJson } from './entry-json.ts';
import { KEY_TOO_LONG, sessionFault } from './kv.ts';
import { submitTxn } from './submit.ts';
import { checkOperations } from './tenant-rules.ts';

const OPERATIONS_MAX = 128;
const FIELDS = ['verb', 'key', 'value', 'flags', 'index', 'session', 'namespace', 'partition'];
const UINT64_MAX = 2n ** 64n - 1n;

interface OperationError {
  readonly OpIndex: number;
  readonly What: string;
}

/** Extra headers and JSON fields of a reply. Each field begins with a comma. */
interface Meta {
  readonly headers: readonly string[];
  readonly fields: string;
}

const writeMeta = (headers: readonly string[]): Meta => ({ headers, fields: '' });

/** A transaction that only reads reports the contact with the leader in its body too. */
function readMeta({ queries }: Context, consistency: ReadOptions['consistency']): Meta {
  const headers = queries.contactHeaders(consistency);
  const [, knownLeader, , lastContactMs] = headers;
  const contact = `"LastContact":${Number(lastContactMs) * 1e6},"KnownLeader":${knownLeader}`;
  return { headers, fields: `,"Index":0,${contact},"ConsistencyLevel":""` };
}

export function putTxn(context: Context, call: Call): void {
  const operations = parseOperations(call.body);
  const errors = operations.flatMap((one, OpIndex) => {
    const What = mistakeIn(one);
    return What === undefined ? [] : { OpIndex, What };
  });
  const { replica, queries } = context;
  const tenant = tenantFor(context, call);
  if (tenant !== undefined && errors.length === 0) checkOperations(context, tenant, operations);
  const writes = operations.some(({ verb }) => VERBS.includes(verb) && isWrite(verb));
  if (errors.length > 0) {
    call.reply(conflict(errors, writes ? writeMeta([]) : readMeta(context, 'stale')));
  } else if (writes) {
    submitTxn(context, call, operations, (evaluation) => {
      const isDone = evaluation.failures.length === 0;
      const headers = isDone ? tokenHeader(replica.state, operations) : [];
      return answer(operations, evaluation, writeMeta(headers));
    });
  } else {
    const options = readOptionsOf(call.query);
    const prefixes = operations.flatMap(({ verb, key }) =>
      verb === 'get-tree' ? readablePrefixes(tenant, key) : [],
    );
    const request = { keyspace: ENTRIES, prefixes, recordsMax: SCANNED_KEYS_MAX };
    queries.whenCurrent(call, options, () =>
      queries.scan(call, request, (listings) => {
        const draft = new ListedDraft(replica.state, tenant, listings as Listing<Entry>[]);
        const evaluation = evaluate(draft, operations);
        call.reply(answer(operations, evaluation, readMeta(context, options.consistency), draft));
      }),
    );
  }
}

/** The view of a transaction that only reads. Its prefixes were scanned beforehand, in steps. */
class ListedDraft extends Draft {
  /** The contents of each empty list that `readable` has returned. */
  readonly contents = new Map<readonly Pair[], Iterable<Pair>>();
  readonly #listings: Listing<Entry>[];

  constructor(state: StateView, tenant: Tenant | undefined, listings: readonly Listing<Entry>[]) {
    super(state, 0, tenant);
    this.#listings = [...listings];
  }

  override readable(prefix: ByteString): Pair[] | undefined {
    const count = readablePrefixes(this.tenant, prefix).length;
    const parts = this.#listings.splice(0, count);
    for (const { size } of parts) this.scanned += size;
    if (parts.length < count) return undefined;
    const pairs: Pair[] = [];
    this.contents.set(pairs, chained(parts));
    return pairs;
  }
}

function parseOperations(body: Uint8Array): Operation[] {
  try {
    const list = parseJson(body) ?? [];
    if (!Array.isArray(list)) throw new SyntaxError('a transaction must be an array');
    if (list.length <= OPERATIONS_MAX) return list.flatMap((item) => parseOperation(item) ?? []);
    const counts = `${list.length} > ${OPERATIONS_MAX}`;
    throw new RequestError(413, `Transaction contains too many operations (${counts})`);
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    throw new RequestError(400, `Failed to parse body: ${error.message}`);
  }
}

/** Consul skips an empty operation. The verb is checked later, in `mistakeIn`. */
function parseOperation(item: unknown): Operation | undefined {
  const kinds = new JsonFields(item, 'an operation');
  const other = ['Node', 'Service', 'Check', 'Session'].find((kind) => kinds.get(kind));
  if (other !== undefined) throw new RequestError(501, `${notServed(`A ${other} operation`).body}`);
  kinds.allowOnly(['kv']);
  if (kinds.get('KV') === undefined) return undefined;
  const fields = new JsonFields(kinds.get('KV'), 'KV');
  // A misspelled Index or Session must not turn into the default.
  fields.allowOnly(FIELDS);
  if (fields.text('Namespace') || fields.text('Partition')) {
    throw new RequestError(400, `${NO_NAMESPACES.body}`);
  }
  return {
    verb: (fields.text('Verb') ?? '') as Verb,
    key: bytesOf(fields.text('Key') ?? ''),
    value: bytesOfValue(fields),
    flags: fields.integer('Flags', 0n, UINT64_MAX) ?? 0n,
    index: toIndex(fields.integer('Index', 0n, UINT64_MAX) ?? 0n),
    session: canonicalId(bytesOf(fields.text('Session') ?? '')),
  };
}

/** Go reads bytes from base64, or from a list of numbers. */
function bytesOfValue(fields: JsonFields): Uint8Array {
  const list = fields.get('Value');
  if (
    Array.isArray(list) &&
    list.every((byte) => typeof byte === 'number' && byte === (byte & 0xff))
  )
    return Buffer.from(list);
  const base64 = (fields.text('Value') ?? '').replace(/[\r\n]/g, '');
  if (base64.length % 4 !== 0 || !/^[A-Za-z\d+/]*={0,2}$/.test(base64)) {
    throw new SyntaxError('Value must be base64');
  }
  return Buffer.from(base64, 'base64');
}

function mistakeIn({ verb, key }: Operation): string | undefined {
  if (key === '' && verb !== 'delete-tree') return 'Must provide key';
  if (key.length > KEY_BYTES_MAX) return KEY_TOO_LONG;
  return VERBS.includes(verb) ? undefined : `unknown KV verb ${JSON.stringify(verb)}`;
}

/** One token for each `lock`, in their order; 0 where a later operation has freed the key. */
function tokenHeader(state: StateView, operations: readonly Operation[]): string[] {
  const tokens = operations.flatMap(({ verb, key, session }) => {
    if (verb !== 'lock') return [];
    const hold = holdOf(state, key);
    return hold?.value.session === session ? hold.token : 0;
  });
  return tokens.length === 0 ? [] : [TOKEN_HEADER, tokens.join(', ')];
}

function conflict(Errors: readonly OperationError[], { headers, fields }: Meta): Reply {
  const body = `{"Results":null,"Errors":${withoutMarkup(JSON.stringify(Errors))}${fields}}`;
  return { status: 409, headers: [...JSON_TYPE, ...headers], body };
}

function answer(
  operations: readonly Operation[],
  { results, failures }: Evaluation,
  meta: Meta,
  listed?: ListedDraft,
): Reply {
  if (failures.length === 0) {
    const items = results.reduce((sum, pairs) => sum + pairs.length, listed?.scanned ?? 0);
    const lists = results.map((pairs) => listed?.contents.get(pairs) ?? pairs);
    return { ...jsonReply(resultsJson(operations, lists, meta), meta.headers), items };
  }
  if (failures.some(({ fault }) => fault === 'no-space')) return NO_SPACE;
  // Consul checks the lock-delays first, and then runs nothing.
  const delayed = failures.filter(({ fault }) => fault === 'lock-delay');
  const errors = (delayed.length > 0 ? delayed : failures).map((failure) => ({
    OpIndex: failure.at,
    What: describe(operations[failure.at]!, failure),
  }));
  return conflict(errors, meta);
}

function* resultsJson(
  operations: readonly Operation[],
  lists: readonly Iterable<Pair>[],
  { fields }: Meta,
): Iterable<string> {
  let separator = '';
  yield '{"Results":[';
  for (const [at, pairs] of lists.entries()) {
    const withValue = operations[at]!.verb.startsWith('get');
    for (const pair of pairs) {
      yield `${separator}{"KV":${entryJson(pair, withValue)}}`;
      separator = ',';
    }
  }
  yield `],"Errors":null${fields}}`;
}

/** In Consul's words, which clients match. */
function describe({ verb, key, index, session }: Operation, { fault, found }: Failure): string {
  const name = `key ${quoted(key)}`;
  switch (fault) {
    case 'stale-index':
      return `failed to ${verb === 'cas' ? 'set' : 'delete'} ${name}, index is stale`;
    case 'held':
      return `failed to lock ${name}, lock is already held`;
    case 'lock-delay':
      return `failed to lock ${name} due to lock delay`;
    case 'not-held':
      return `failed to unlock ${name}, lock isn't held, or is held by another session`;
    case 'no-session':
      return sessionFault(session);
    case 'absent':
      if (verb === 'get') return `${name} doesn't exist`;
      return `failed to ${verb.replace('-', ' ')}, ${name} doesn't exist`;
    case 'exists':
      return `${name} exists`;
    case 'other-session': {
      const sessions = `${quoted(found!.value.session)} != ${quoted(session)}`;
      return `failed session check for ${name}, current session ${sessions}`;
    }
    case 'other-index': {
      const indexes = `${found!.modRevision} != ${index}`;
      return `failed index check for ${name}, current modify index ${indexes}`;
    }
    case 'mirror':
      return `${BRIDGED.body}`;
    case 'evades-bridge':
      return `${EVADES_BRIDGE.body}`;
    case 'no-space':
      return `${NO_SPACE.body}`;
    case 'too-many-keys':
      return `earlier operations have scanned over ${SCANNED_KEYS_MAX} keys; split the transaction`;
  }
}
