import { expect, it } from 'vitest';
import { BoltWriter } from '../src/backup/bolt-writer.ts';

it.each([2, 7, 100])('a bucket with %i keys of over half a page has an end', (count) => {
  let pages = 0;
  const file = new BoltWriter(() => expect(++pages).toBeLessThan(2 * count + 10), 0);
  const tree = file.bucket('authRoles');
  for (let at = 0; at < count; at++) tree.add(Buffer.alloc(3000, at), Buffer.alloc(0));
  tree.finish();
  expect(file.finish()).toBeGreaterThan(count);
});
