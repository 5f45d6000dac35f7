// @module-tag change

// What Redis promises of a full iteration with SCAN, HSCAN, SSCAN or ZSCAN, beside a writer:
//
// - It ends, and returns every element that was there from its start to its end.
// - It returns only elements that were there at some time in between, with a value that they had.
// - With MATCH or TYPE, it returns only those that match.
//
// An element may be returned twice, and a page may have any length.
import * as fc from 'fast-check';
import { expect, it, onTestFinished } from 'vitest';
import { Redis } from '../../../test/support/redis.ts';
import { rounds } from '../../../test/support/rounds.ts';
import { openServer } from './open-server.ts';

const SEED = 1;
const PAGES_MAX = 10_000;

interface Kind {
  scan: string[];
  add(name: string, value: string): string[];
  remove(name: string): string[];
  hasValues?: true;
}

const KINDS: Kind[] = [
  // Keys that end in 1 are sets, for TYPE.
  {
    scan: ['SCAN'],
    add: (name, value) => [name.endsWith('1') ? 'SADD' : 'SET', name, value],
    remove: (name) => ['DEL', name],
  },
  {
    scan: ['HSCAN', 'key'],
    add: (name, value) => ['HSET', 'key', name, value],
    remove: (name) => ['HDEL', 'key', name],
    hasValues: true,
  },
  {
    scan: ['SSCAN', 'key'],
    add: (name) => ['SADD', 'key', name],
    remove: (name) => ['SREM', 'key', name],
  },
  {
    scan: ['ZSCAN', 'key'],
    add: (name, value) => ['ZADD', 'key', value, name],
    remove: (name) => ['ZREM', 'key', name],
    hasValues: true,
  },
];

/** A page is read by itself, or in the log. */
const FORMS: Record<string, (words: string[]) => string[][]> = {
  alone: (words) => [words],
  'behind a write': (words) => [['PUBLISH', 'channel', ''], words],
  'in MULTI': (words) => [['MULTI'], words, ['EXEC']],
  'in a script': (words) => [['EVAL', 'return redis.call(unpack(ARGV))', '0', ...words]],
};

const FILTERS: { words: string[]; accepts: RegExp }[] = [
  { words: [], accepts: /./ },
  { words: ['MATCH', '*'], accepts: /./ },
  { words: ['MATCH', 'a:*'], accepts: /^a:/ },
  { words: ['MATCH', '[ab]:*7'], accepts: /^[ab]:.*7$/ },
  { words: ['MATCH', 'b:1'], accepts: /^b:1$/ },
];
const BY_TYPE = { words: ['TYPE', 'set'], accepts: /1$/ };

const nameOf = (n: number): string => `${'abc'[n % 3]}:${n}`;

const scenarios = (kind: Kind) =>
  fc.record({
    size: fc.constantFrom(0, 3, 100, 140, 600, 2000),
    pages: fc.constantFrom(1, 4, 25),
    filter: fc.constantFrom(...FILTERS, ...(kind.scan.length === 1 ? [BY_TYPE] : [])),
    forms: fc.array(fc.constantFrom(...Object.keys(FORMS)), { minLength: 1, maxLength: 3 }),
    // Each runs beside one page. The long ones make the collection grow or shrink severalfold.
    changes: fc.array(
      fc.record({ adds: fc.boolean(), first: fc.nat(2500), count: fc.constantFrom(1, 10, 500) }),
      { minLength: 2, maxLength: 6 },
    ),
  });

it.each(KINDS)(
  '$scan.0 keeps its promises beside a writer',
  { timeout: rounds(60_000, 600_000) },
  async (kind) => {
    const server = await openServer();
    onTestFinished(() => server.close());
    const [reader, writer] = [await Redis.open(server.port), await Redis.open(server.port)];
    const write = async (commands: string[][]) => {
      const replies = await Promise.all(writer.pipeline([['MULTI'], ...commands, ['EXEC']]));
      expect(replies.at(-1)).toHaveLength(commands.length);
    };
    const element = (name: string, value: string) => (kind.hasValues ? `${name}=${value}` : name);

    await fc.assert(
      fc.property(scenarios(kind), async ({ size, pages, filter, forms, changes }) => {
        const stayed = new Set(Array.from({ length: size }, (_, n) => nameOf(n)));
        const existed = new Set([...stayed].map((name) => element(name, '0')));
        await write([['FLUSHALL'], ...[...stayed].map((name) => kind.add(name, '0'))]);

        async function change(page: number): Promise<void> {
          const { adds, first = 0, count = 0 } = changes[page] ?? {};
          const names = Array.from({ length: count }, (_, n) => nameOf((first % (size + 50)) + n));
          const value = `${page + 1}`;
          for (const name of names) {
            if (adds) existed.add(element(name, value));
            else stayed.delete(name);
          }
          await write(names.map((name) => (adds ? kind.add(name, value) : kind.remove(name))));
        }

        const returned = new Set<string>();
        const count = `${Math.ceil((size + 1) / pages)}`;
        let [cursor, page] = ['0', 0];
        do {
          expect(page).toBeLessThan(PAGES_MAX);
          const form = forms[page % forms.length]!;
          const commands = FORMS[form]!([...kind.scan, cursor, 'COUNT', count, ...filter.words]);
          const [last] = await Promise.all([reader.pipeline(commands).at(-1), change(page++)]);
          const [next, items] = (form === 'in MULTI' ? (last as unknown[])[0] : last) as [
            string,
            string[],
          ];
          const wrong: string[] = [];
          for (let at = 0; at < items.length; at += kind.hasValues ? 2 : 1) {
            const [name, found] = [items[at]!, element(items[at]!, items[at + 1]!)];
            returned.add(name);
            if (!existed.has(found) || !filter.accepts.test(name)) wrong.push(found);
          }
          expect(wrong).toEqual([]);
          cursor = next;
        } while (cursor !== '0');
        const missed = [...stayed].filter(
          (name) => filter.accepts.test(name) && !returned.has(name),
        );
        expect(missed).toEqual([]);
      }),
      { seed: SEED, numRuns: rounds(20, 400) },
    );
    reader.close();
    writer.close();
  },
);
