import { expect, test } from 'vitest';
import { inKeyOrder } from '../src/checkpoint/key-order.ts';
import { hashOf, type Keyed, KeyTable } from '../src/records/key-table.ts';

let state = 1;
function below(limit: number): number {
  state = (Math.imul(state, 1_103_515_245) + 12_345) >>> 0;
  return (state >>> 8) % limit;
}

/** Keys that a hostile client could choose: in one part, and at the end of its first 256 cells. */
function crowding(count: number): string[] {
  const keys: string[] = [];
  for (let n = 0; keys.length < count; n++) {
    const hash = hashOf(`${n}`);
    if (hash >>> 24 === 7 && (hash & 255) >= 224) keys.push(`${n}`);
  }
  return keys;
}

test.each([
  ['ordinary', () => Array.from({ length: 6000 }, (_, n) => `/key/${n}`).concat('')],
  ['all lengths of', () => Array.from({ length: 600 }, (_, n) => `${n}`.padEnd(n % 300, '\xff'))],
  ['crowding', () => crowding(170)],
  ['long', () => Array.from({ length: 200 }, (_, n) => `${n}${'x'.repeat(n % 2 ? 254 : 17_000)}`)],
])('a key table agrees with a Map while it grows and shrinks: %s keys', (_, make) => {
  const keys = make();
  const [table, map] = [new KeyTable<Keyed>(), new Map<string, Keyed>()];
  for (const addPercent of [100, 60, 0, 90]) {
    for (let i = 0; i < 3 * keys.length; i++) {
      const key = keys[below(keys.length)]!;
      if (below(100) >= addPercent) {
        table.delete(key);
        map.delete(key);
      } else if (!map.has(key)) {
        map.set(key, { key });
        table.add(map.get(key)!);
      }
    }
    expect(keys.filter((key) => table.get(key) !== map.get(key))).toEqual([]);
    expect([table.size, [...table.keys()].sort()]).toEqual([map.size, [...map.keys()].sort()]);
  }
});

test('a walk of a changing key table visits what stays once, and nothing after its deletion', () => {
  const table = new KeyTable<Keyed>();
  const count = 5000;
  for (let n = 0; n < count; n++) for (const kind of 'sd') table.add({ key: `${kind}${n}` });
  const stayed: string[] = [];
  let steps = 0;
  for (const { key } of table.values()) {
    if (!table.has(key)) expect.unreachable(`${key} was deleted`);
    if (key.startsWith('s')) stayed.push(key);
    table.delete(`d${below(count)}`);
    for (let i = 0; steps < count && i < 4; i++) table.add({ key: `new${steps}.${i}` });
    steps++;
  }
  expect([stayed.length, new Set(stayed).size]).toEqual([count, count]);
});

test.each([
  ['short', ''],
  ['long', 'x'.repeat(300)],
])('a walk of a key table visits %s keys that are deleted and added again meanwhile', (_, end) => {
  const table = new KeyTable<Keyed>();
  const keys = Array.from({ length: 1000 }, (_, n) => `${n}${end}`);
  for (const key of keys) table.add({ key });
  const visited = new Set<string>();
  for (const item of table.values()) {
    expect(item).toBe(table.get(item.key));
    if (visited.size === visited.add(item.key).size || visited.size % 100 !== 1) continue;
    for (const key of keys) table.delete(key);
    for (const key of keys) table.add({ key });
  }
  expect(visited).toEqual(new Set(keys));
});

test.each([
  ['ascending', (n: number) => n],
  ['descending', (n: number) => 99_999 - n],
  ['alternating', (n: number) => (n % 4) * 100_000 + n],
  ['scattered', (n: number) => (n * 7919) % 100_003],
])('%s keys are put in order, in several steps', (_, numberOf) => {
  const keys = Array.from({ length: 40_000 }, (_, n) => String(numberOf(n)).padStart(6, '0'));
  const visited: string[] = [];
  const work = inKeyOrder(
    keys.map((key) => ({ key })),
    ({ key }) => visited.push(key),
  );
  for (let before = 0; work.next().done !== true; before = visited.length) {
    expect(visited.length - before).toBeLessThan(keys.length / 2);
  }
  expect(visited).toEqual(keys.sort());
});
