// How each library names its node and reads the children of a lock, as its source does.

/** The child that it waits for, or undefined if it holds. It throws where the library fails. */
type Reading = (own: string, children: readonly string[]) => string | undefined;

export interface Library {
  /** Its name before the sequence number, from 32 random hex digits. */
  stem(id: string): string;
  readonly waitsFor: Reading;
}

/** Java's and Python's sorts are stable. */
const sortedBy = (children: readonly string[], rank: (child: string) => string): string[] =>
  children.toSorted((a, b) => (rank(a) < rank(b) ? -1 : rank(a) > rank(b) ? 1 : 0));
const before = (own: string, sorted: readonly string[]): string[] =>
  sorted.slice(0, sorted.indexOf(own));
const last = (name: string, mark: string): string => name.split(mark).at(-1)!;

const uuid = (id: string): string => id.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
const readWriteRank = (child: string): string => last(last(child, '__READ__'), '__WRIT__');

function curator(mark: string, rank = (child: string) => last(child, mark)): Library {
  return {
    stem: (id) => `_c_${uuid(id)}-${mark}`,
    waitsFor: (own, children) => before(own, sortedBy(children, rank)).at(-1),
  };
}

function kazoo(waitsFor: Reading): Library {
  return { stem: (id) => `${id}__lock__`, waitsFor };
}

/** `marks` are `__lock__` and the `extra_lock_patterns`. */
function kazooMatches(children: readonly string[], marks: string) {
  const rank = (child: string) => new RegExp(`(?:${marks})(-?\\d{10})$`).exec(child)?.[1] ?? '';
  return { rank, sorted: sortedBy(children.filter(rank), rank) };
}

function go(digitsOf: (child: string) => string): Library {
  const numberOf = (child: string): number => {
    if (!/^[+-]?\d+$/.test(digitsOf(child))) throw new Error(`cannot parse ${child}`);
    return Number(digitsOf(child));
  };
  return {
    stem: (id) => `_c_${id}-lock-`,
    waitsFor: (own, children) => children.filter((child) => numberOf(child) < numberOf(own)).at(-1),
  };
}

/** The recipe of ZooKeeper's documentation, as people write it themselves. */
function plain(rank: (child: string) => string): Library {
  return { ...curator('', rank), stem: () => 'lock-' };
}

export const LIBRARIES = {
  'Curator mutex': curator('lock-'),
  'Curator latch': curator('latch-'),
  'Curator writer': curator('__WRIT__', readWriteRank),
  'Curator reader': {
    stem: curator('__READ__').stem,
    waitsFor: (own, children) =>
      before(own, sortedBy(children, readWriteRank)).find((child) => child.includes('__WRIT__')),
  },
  'kazoo 2.7': kazoo((own, children) => {
    const rank = (child: string) => /__lock__(.*)/.exec(child)?.[1] ?? '~';
    return before(own, sortedBy(children, rank)).findLast((child) => child.includes('__lock__'));
  }),
  'kazoo 2.8': kazoo((own, children) =>
    before(own, kazooMatches(children, '__lock__').sorted).at(-1),
  ),
  'kazoo 2.8 with Go’s pattern': kazoo((own, children) =>
    before(own, kazooMatches(children, '__lock__|-lock-').sorted).at(-1),
  ),
  'kazoo 2.11': kazoo((own, children) => {
    const { rank, sorted } = kazooMatches(children, '__lock__');
    return sorted.findLast((child) => rank(child) < rank(own));
  }),
  'go-zookeeper/zk': go((child) => last(child, child.includes('lock-') ? 'lock-' : '__')),
  'samuel/go-zookeeper': go((child) => last(child, '-')),
  'plain, by name': plain((child) => child),
  'plain, by number': plain((child) => child.slice(-10)),
  'plain, by last hyphen': { ...go((child) => last(child, '-')), stem: () => 'lock-' },
} satisfies Record<string, Library>;

export type LibraryName = keyof typeof LIBRARIES;
