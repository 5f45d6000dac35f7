import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { NONE, withItem, withoutFirst } from '../src/lists.ts';
import { Queue } from '../src/queue.ts';

const steps = fc.array(fc.tuple(fc.nat(12), fc.nat(9)), { maxLength: 20 });

it('a queue holds what an array would, while its ring wraps and grows', async () => {
  await fc.assert(
    fc.property(steps, (counts) => {
      const queue = new Queue<number>();
      const array: number[] = [];
      let next = 0;
      for (const [added, dropped] of counts) {
        for (let i = 0; i < added; i++) {
          queue.push(next);
          array.push(next++);
        }
        expect([queue.first, queue.last]).toEqual([array[0], array.at(-1)]);
        expect(queue.get(dropped - 1)).toBe(array[dropped - 1]);
        expect(queue.slice(dropped, added)).toEqual(array.slice(dropped, added));
        queue.drop(dropped);
        array.splice(0, dropped);
        expect([queue.shift(), queue.pop()]).toEqual([array.shift(), array.pop()]);
        expect(queue.slice(0, queue.length)).toEqual(array);
      }
    }),
  );
});

it('a list grows and shrinks without changing the shared empty list', () => {
  const list = withItem(withItem(withItem(NONE, 'a'), 'b'), 'c');
  expect(list).toEqual(['a', 'b', 'c']);
  const rest = withoutFirst(list, 1);
  expect(rest).toEqual(['b', 'c']);
  expect(withItem(withoutFirst(rest, 2), 'd')).toEqual(['d']);
  expect(NONE).toEqual([]);
});
