import { expect, it } from 'vitest';
import { Recent, RecentTable } from '../src/local/recent-table.ts';

class Item extends Recent {}

it('finds what was added and not removed, and gives the oldest first', () => {
  const table = new RecentTable<Item>(7);
  // Enough for most to share a bucket.
  const names = Array.from({ length: 60_000 }, (_, i) => `lock:${i}`);
  for (const name of names) table.add(name, new Item());
  const isKept = (_: string, i: number) => i % 3 === 1;
  for (const [i, name] of names.entries()) if (!isKept(name, i)) table.remove(table.get(name)!);
  table.add('last', new Item());
  expect(names.filter((name) => table.get(name)?.name === name)).toEqual(names.filter(isKept));
  const left: string[] = [];
  for (let item = table.oldest; item !== undefined; item = table.oldest) {
    left.push(item.name);
    table.remove(item);
  }
  expect(left).toEqual([...names.filter(isKept), 'last']);
});
