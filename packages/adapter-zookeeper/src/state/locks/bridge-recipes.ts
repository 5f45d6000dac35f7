// The lock recipes that a bridge queues, and the names of the mirrors that they honour.
// docs/internals/bridge.md says how each library reads the children of a lock.
import type { ByteString } from '@lockstep/model';

export const DIGITS = 10;
export const numberOf = (name: ByteString): string => name.slice(-DIGITS);

/** The nodes that a bridge queues. From feature level 4, a new node must also match a `Recipe`. */
export const CONTENDER = /(?:lock-|latch-|__r?lock__|__READ__|__WRIT__)\d{10}$/;

/**
 * `mutex`, `latch` and `read-write` are Curator's. The two Go libraries use the same names. `plain`
 * is the recipe of ZooKeeper's documentation, which programs sort by name or by number.
 */
export type Recipe = 'kazoo' | 'go' | 'mutex' | 'latch' | 'read-write' | 'plain';

/** The first match wins. Curator and Go begin a name with `_c_` and a random id. */
const RECIPES: readonly (readonly [Recipe, RegExp])[] = [
  ['kazoo', /__lock__\d{10}$/],
  ['latch', /^_c_.*-latch-(?:\d{10}-lock-)?\d{10}$/],
  ['read-write', /^_c_.*-__(?:READ|WRIT)__\d{10}$/],
  ['go', /^_c_[0-9a-f]{32}-lock-\d{10}$/],
  ['mutex', /^_c_.*-lock-\d{10}$/],
  ['plain', /^lock-\d{10}$/],
];

/** `name` must not be a mirror's. */
export const recipeOf = (name: ByteString): Recipe | undefined =>
  RECIPES.find(([, pattern]) => pattern.test(name))?.[0];

export const isKazooReader = (name: ByteString): boolean => /__rlock__\d{10}$/.test(name);

/**
 * The mirror that Curator, both Go libraries and the plain recipe wait for; kazoo ignores it. It is
 * listed after the contender with the same number, and Curator's sort keeps that order.
 */
export const commonMirror = (number: string): ByteString =>
  `lock-${number}-latch-${number}__WRIT__${number}-lock-${number}`;

/**
 * The mirror that kazoo, Curator and go-zookeeper/zk wait for. samuel/go-zookeeper needs a hyphen
 * before the number, which kazoo reads as a minus sign, so no name serves both.
 */
export const kazooMirror = (number: string): ByteString =>
  `${number}__WRIT__${number}__lock__${number}`;

/** These patterns match a mirror's name, and any path that contains one. */
export const KAZOO_MIRROR = /(?:^|\/)\d{10}__WRIT__\d{10}__lock__\d{10}(?:\/|$)/;
export const COMMON_MIRROR = /(?:^|\/)lock-\d{10}-latch-\d{10}__WRIT__\d{10}-lock-\d{10}(?:\/|$)/;

export const isMirrorName = (name: ByteString): boolean =>
  COMMON_MIRROR.test(name) || KAZOO_MIRROR.test(name);

/** Extends a name's prefix so that Go can parse the name. Curator's order does not change. */
export const readableByGo = (stem: ByteString, number: string): ByteString =>
  `${stem}${number}-lock-`;

const after = (mark: string, name: ByteString): ByteString =>
  name.includes(mark) ? name.slice(name.lastIndexOf(mark) + mark.length) : name;

/** Curator sorts by the text after the recipe's mark, and a name without the mark as a whole. */
function curatorRank(recipe: Recipe, name: ByteString): ByteString {
  if (recipe === 'read-write') return after('__WRIT__', after('__READ__', name));
  return after(recipe === 'latch' ? 'latch-' : 'lock-', name);
}

/**
 * Whether a contender's library fails on a sibling, or waits for it. The sibling is a later
 * contender, or a child that is not a contender.
 */
export function misreads(contender: ByteString, sibling: ByteString): boolean {
  const recipe = recipeOf(contender);
  if (recipe === undefined || recipe === 'kazoo') return false;
  if (recipe === 'plain') return recipeOf(sibling) !== 'plain';
  if (recipe === 'go') return !CONTENDER.test(sibling) || !/(?:lock-|__)\d{10}$/.test(sibling);
  return curatorRank(recipe, sibling) <= curatorRank(recipe, contender);
}

/** The mirrors among `children` that need the other name, as pairs of old and new name. */
export function renamedMirrors(children: readonly ByteString[]): [ByteString, ByteString][] {
  const mirrors: ByteString[] = [];
  const seenByKazoo = new Set<string>();
  let lastKazoo = '';
  for (const name of children) {
    if (isMirrorName(name)) mirrors.push(name);
    else if (/__r?lock__\d{10}$/.test(name)) {
      if (!isKazooReader(name)) seenByKazoo.add(numberOf(name));
      if (numberOf(name) > lastKazoo) lastKazoo = numberOf(name);
    }
  }
  return mirrors.flatMap((name): [ByteString, ByteString][] => {
    const number = numberOf(name);
    // kazoo 2.7 and 2.8 would wait for their own mirror, since it has their number.
    const isForKazoo = number < lastKazoo && !seenByKazoo.has(number);
    const wanted = isForKazoo ? kazooMirror(number) : commonMirror(number);
    return wanted === name ? [] : [[name, wanted]];
  });
}
