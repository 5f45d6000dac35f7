// @module-tag change

// Every form of a range, beside a writer, against a model that keeps each version of each key.
// The test knows nothing of how the server reads. Its ranges only differ much in size.
import { encodeRaiseFeatureLevel, FEATURE_LEVEL } from '@lockstep/state-machine';
import * as fc from 'fast-check';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { rounds } from '../../../test/support/rounds.ts';
import type { KeyValue } from '../src/gen/kv.ts';
import type { RangeRequest, RangeResponse, RequestOp } from '../src/gen/rpc.ts';
import { KV } from '../src/wire/api.ts';
import { b, EtcdFixture } from './etcd-fixture.ts';

const SEED = 1;
const GROUPS = [
  { prefix: 'a', keys: 5, valueBytes: 1 },
  { prefix: 'b', keys: 150, valueBytes: 100 },
  { prefix: 'c', keys: 1300, valueBytes: 1 },
  { prefix: 'd', keys: 7000, valueBytes: 1 },
  { prefix: 'e', keys: 12, valueBytes: 120_000 },
];
type Group = (typeof GROUPS)[number];
const keyIn = ({ prefix, keys }: Group, n: number) => prefix + `${n % keys}`.padStart(4, '0');

interface Version {
  key: string;
  create: number;
  mod: number;
  /** 0 for a deletion. */
  version: number;
  value: string;
}

const SORTED_BY = ['key', 'version', 'create', 'mod', 'value'] as const;
const DESCEND = 2;
const ascending = <T>(x: T, y: T) => Number(x > y) - Number(x < y);
const within = (n: number, min: number, max: number) => n >= min && (max === 0 || n <= max);
const shown = ({ key, create, mod, version, value }: Version) =>
  `${key} ${create} ${mod} ${version} ${value.slice(0, 8)} ${value.length}`;
const received = ({ key, createRevision, modRevision, version, value }: KeyValue) =>
  shown({ key: `${key}`, create: createRevision, mod: modRevision, version, value: `${value}` });

class Model {
  revision = 1;
  readonly #versions = new Map<string, Version[]>(
    GROUPS.flatMap((group) => Array.from({ length: group.keys }, (_, n) => [keyIn(group, n), []])),
  );

  /** Without a value, deletes the key. */
  write(key: string, mod: number, value?: string): void {
    const versions = this.#versions.get(key)!;
    const last = versions.at(-1);
    const create = last?.version ? last.create : mod;
    const version = value === undefined ? 0 : (last?.version ?? 0) + 1;
    versions.push({ key, create, mod, version, value: value ?? '' });
    this.revision = mod;
  }

  range(request: RangeRequest, present: number) {
    const [from, to, at] = [`${request.key}`, `${request.rangeEnd}`, request.revision || present];
    const found: Version[] = [];
    for (const [key, versions] of this.#versions) {
      if (to === '' ? key !== from : key < from || (to !== '\0' && key >= to)) continue;
      const version = versions.findLast(({ mod }) => mod <= at);
      if (version?.version) found.push(version);
    }
    const field = SORTED_BY[request.sortTarget]!;
    const sign = request.sortOrder === DESCEND ? -1 : 1;
    const rows = (request.countOnly ? [] : found)
      .filter(({ mod }) => within(mod, request.minModRevision, request.maxModRevision))
      .filter(({ create }) => within(create, request.minCreateRevision, request.maxCreateRevision))
      .sort((x, y) => sign * ascending(x[field], y[field]));
    const page = rows.slice(0, request.limit || undefined);
    return {
      count: found.length,
      more: page.length < rows.length,
      rows: page.map((row) => shown(request.keysOnly ? { ...row, value: '' } : row)).join('\n'),
    };
  }
}

let server: EtcdFixture;
const model = new Model();

interface Write {
  first: number;
  count: number;
  /** Undefined deletes. */
  letter: string | undefined;
}

async function write(group: Group, { first, count, letter }: Write): Promise<void> {
  const keys = [...new Set(Array.from({ length: count }, (_, i) => keyIn(group, first + i)))];
  const value = letter?.repeat(group.valueBytes);
  const success = keys.map((key) =>
    value === undefined
      ? { requestDeleteRange: { ...KV.deleteRange.request.decode(b('')), key: b(key) } }
      : put(key, value),
  );
  const { header } = await server.call(KV.txn, { success });
  // Deleting only absent keys takes no revision.
  if (header!.revision > model.revision) {
    for (const key of keys) model.write(key, header!.revision, value);
  }
}

const put = (key: string, value: string): RequestOp => ({
  requestPut: { ...KV.put.request.decode(b('')), key: b(key), value: b(value) },
});

beforeAll(async () => {
  const settings = { txnOperationsMax: 1000 };
  server = await EtcdFixture.open({ settings, featureLevel: FEATURE_LEVEL });
  server.replica.submit(encodeRaiseFeatureLevel(FEATURE_LEVEL));
  for (const group of GROUPS) {
    const count = Math.ceil(group.keys / 10);
    for (let first = 0; first < group.keys; first += count) {
      await write(group, { first, count, letter: 'm' });
    }
  }
});
afterAll(() => server.close());

/** The response's header has the revision that the read saw. */
async function inTransaction(operation: RequestOp, failure: RequestOp[] = []) {
  const { header, responses } = await server.call(KV.txn, { success: [operation], failure });
  const { responseRange } = responses[0]!.responseTxn?.responses[0] ?? responses[0]!;
  return { ...responseRange!, header };
}

const FORMS: Record<string, (request: RangeRequest) => Promise<RangeResponse>> = {
  unary: (request) => server.call(KV.range, request),
  streamed: async (request) => {
    const parts = await server.rangeParts(request);
    return { ...parts.at(-1)!, kvs: parts.flatMap(({ kvs }) => kvs) };
  },
  'in a transaction': (requestRange) => inTransaction({ requestRange }),
  'in a nested transaction that could write': (requestRange) =>
    inTransaction({ requestTxn: { compare: [], success: [{ requestRange }], failure: [] } }, [
      put('never', ''),
    ]),
};

const rarely = <T>(usual: T, other: fc.Arbitrary<T>) =>
  fc.oneof({ arbitrary: fc.constant(usual), weight: 3 }, other);
const position = fc.nat(9999);
/** Revisions are drawn as distances from the present, because the store outlives each round. */
const age = fc.oneof(fc.nat(6), fc.nat(80));
const bound = rarely<number | undefined>(undefined, age);
const writes = fc.array(
  fc.record({
    first: position,
    count: fc.constantFrom(1, 3, 100),
    letter: fc.option(fc.constantFrom(...'abcxyz'), { nil: undefined, freq: 4 }),
  }),
  { minLength: 2, maxLength: 4 },
);
const queries = fc.record({
  span: rarely('to the end of the group', fc.constantFrom('one key', 'to the last key', 'empty')),
  first: rarely(0, position),
  age: fc.option(age, { nil: undefined, freq: 3 }),
  limit: fc.constantFrom(0, 1, 2, 4, 10, 11, 110, 500, 1000, 1001, 5000),
  keysOnly: rarely(false, fc.constant(true)),
  countOnly: rarely(false, fc.boolean()),
  serializable: fc.boolean(),
  sortTarget: fc.nat(4),
  sortOrder: fc.nat(2),
  bounds: fc.tuple(bound, bound, bound, bound),
});
type Query = typeof queries extends fc.Arbitrary<infer T> ? T : never;

function requestOf(group: Group, query: Query, form: string): RangeRequest {
  const ago = (age?: number) => (age === undefined ? 0 : Math.max(1, model.revision - age));
  const end = { 'one key': '', 'to the last key': '\0', empty: 'a' }[query.span];
  const request = {
    ...KV.range.request.decode(b('')),
    ...query,
    key: b(keyIn(group, query.first)),
    rangeEnd: b(end ?? `${group.prefix}~`),
    revision: ago(query.age),
  };
  // As on etcd, a stream takes no filter and no explicit order.
  if (form === 'streamed') {
    return { ...request, sortOrder: 0, sortTarget: query.sortOrder === 0 ? query.sortTarget : 0 };
  }
  const [minModRevision, maxModRevision, minCreateRevision, maxCreateRevision] = query.bounds.map(
    ago,
  ) as [number, number, number, number];
  return { ...request, minModRevision, maxModRevision, minCreateRevision, maxCreateRevision };
}

/** Reads up to three pages. As in Kubernetes, later pages name the revision of the first. */
async function pagesOf(form: string, first: RangeRequest) {
  const pages = [];
  for (let request = first; ;) {
    const response = await FORMS[form]!(request);
    pages.push({ form, request, response });
    if (!response.more || pages.length === 3) return pages;
    const revision = request.revision || response.header!.revision;
    request = { ...request, key: b(`${response.kvs.at(-1)!.key}\0`), revision };
  }
}

it.each(GROUPS)(
  'a range over $keys keys with values of $valueBytes bytes matches the model in every form',
  (group) =>
    fc.assert(
      fc.property(queries, writes, async (query, changes) => {
        const reads = Object.keys(FORMS).map((form) =>
          pagesOf(form, requestOf(group, query, form)),
        );
        const writing = (async () => {
          for (const change of changes) await write(group, change);
        })();
        const before = model.revision;
        const [pages] = await Promise.all([Promise.all(reads), writing]);
        for (const { form, request, response } of pages.flat()) {
          const { header, count, more, kvs } = response;
          expect(header!.revision, form).toBeGreaterThanOrEqual(before);
          expect({ count, more, rows: kvs.map(received).join('\n') }, form).toEqual(
            model.range(request, header!.revision),
          );
        }
      }),
      // A failure cannot be shrunk, because each round changes the store.
      {
        seed: SEED + group.keys,
        numRuns: rounds(group.keys > 200 ? 10 : 25, 200),
        endOnFailure: true,
      },
    ),
  rounds(60_000, 600_000),
);
