// `GET /api/usage`: the prefixes that use most of the quota. It reads local state in slices.
import type { ByteString, Sliced } from '@lockstep/model';
import { type KeyStore, keyText, type Replica } from '@lockstep/replica';
import { RECORD_OVERHEAD_BYTES, type StateView } from '@lockstep/state-machine';
import type { PrefixUsage, Usage } from '../api.ts';
import { inSlices } from '../replica-calls.ts';
import type { ApiRoute } from '../route.ts';
import type { KeySource } from './key-routes.ts';

const PREFIXES_SHOWN = 10;
const DEPTH_MAX = 4;
const PREFIX_BYTES_MAX = 200;
/** When twice as many prefixes are counted, the smaller half is forgotten. */
const PREFIXES_KEPT = 2000;
/** A longer prefix is named instead of a shorter one if it has this share of its bytes. */
const DOMINANT_SHARE = 0.8;
const KEYS_PER_STEP = 16;

type Sizes = ReturnType<NonNullable<KeyStore['sizes']>>;

interface Count {
  readonly prefix: ByteString;
  /** Undefined at the top level. */
  readonly parent: ByteString | undefined;
  bytes: number;
}

export function usageRoute(replica: Replica, adapters: readonly KeySource[]): ApiRoute {
  function* measure(): Sliced<Usage> {
    const prefixes: PrefixUsage[] = [];
    for (const store of adapters.flatMap(({ keys = [] }) => keys)) {
      const counts = yield* countPrefixes(sizesOf(replica.state, store), store.separators);
      for (const { prefix, bytes } of largest(counts)) {
        prefixes.push({ protocol: store.name, prefix: keyText(prefix), bytes });
      }
    }
    prefixes.sort((a, b) => b.bytes - a.bytes);
    return { bytes: replica.state.liveBytes, prefixes: prefixes.slice(0, PREFIXES_SHOWN) };
  }
  return { method: 'GET', path: '/api/usage', answer: (call) => inSlices(call, measure()) };
}

function* sizesOf(state: StateView, { keyspace, sizes }: KeyStore): Sizes {
  if (sizes !== undefined) return yield* sizes(state);
  if (!keyspace.history) {
    for (const [key, { value }] of state.eachRecord(keyspace)) {
      yield [key, RECORD_OVERHEAD_BYTES + key.length + keyspace.codec.sizeBytes(value)];
    }
    return;
  }
  for (let from = ''; ;) {
    const some: [ByteString, number][] = [];
    state.historyBytes(keyspace, from, (key, bytes) => some.push([key, bytes]) < KEYS_PER_STEP);
    yield* some;
    if (some.length < KEYS_PER_STEP) return;
    from = `${some.at(-1)![0]}\0`;
  }
}

/** The key's folders from the top, then the key itself. Without a folder, the top is ''. */
function prefixesOf(whole: ByteString, separators: string): ByteString[] {
  const key = whole.slice(0, PREFIX_BYTES_MAX);
  const prefixes: ByteString[] = [];
  for (let at = 1; at < key.length && prefixes.length < DEPTH_MAX; at++) {
    if (separators.includes(key[at]!)) prefixes.push(key.slice(0, at + 1));
  }
  if (prefixes.length === 0) prefixes.push('');
  if (key !== prefixes.at(-1)) prefixes.push(key);
  return prefixes;
}

function* countPrefixes(sizes: Sizes, separators: string): Sliced<Count[]> {
  let counts = new Map<ByteString, Count>();
  const sorted = (): Count[] => [...counts.values()].sort((a, b) => b.bytes - a.bytes);
  for (const size of sizes) {
    yield;
    if (size === undefined) continue;
    let parent: ByteString | undefined;
    for (const prefix of prefixesOf(size[0], separators)) {
      const count = counts.get(prefix);
      if (count === undefined) counts.set(prefix, { prefix, parent, bytes: size[1] });
      else count.bytes += size[1];
      parent = prefix;
    }
    if (counts.size < 2 * PREFIXES_KEPT) continue;
    const kept = sorted().slice(0, PREFIXES_KEPT);
    counts = new Map(kept.map((count) => [count.prefix, count]));
  }
  return sorted();
}

/** `counts` is sorted, largest first. */
function largest(counts: readonly Count[]): Count[] {
  const narrowed = (count: Count): Count => {
    const child = counts.find(({ parent }) => parent === count.prefix);
    return child && child.bytes >= DOMINANT_SHARE * count.bytes ? narrowed(child) : count;
  };
  const top = counts.filter(({ parent }) => parent === undefined);
  return top.slice(0, PREFIXES_SHOWN).map(narrowed);
}
