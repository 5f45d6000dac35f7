import type { Entry } from '@lockstep/raft';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { TailCache } from '../src/wal/tail-cache.ts';

const BYTES_MAX = 2000;

const shown = (entries: readonly Entry[] | undefined) =>
  entries?.map(({ data, ...head }) => ({ ...head, data: Buffer.from(data).toString('hex') }));

it('returns the same entries, whether or not their bytes have moved into its ring', async () => {
  const step = fc.record({
    action: fc.constantFrom('push', 'push', 'push', 'push', 'cut', 'drop'),
    length: fc.oneof(fc.nat(300), fc.nat(700), fc.constantFrom(0, BYTES_MAX + 1)),
    back: fc.nat(8),
  });
  const steps = fc.array(step, { maxLength: 80, size: 'max' });
  const property = fc.property(steps, fc.nat(400), (all, recentBytes) => {
    const caches = [new TailCache(BYTES_MAX, recentBytes), new TailCache(BYTES_MAX, Infinity)];
    const pages: (readonly Entry[] | undefined)[][] = [[], []];
    let next = 1;
    for (const [term, { action, length, back }] of all.entries()) {
      const data = Uint8Array.from({ length }, (_, at) => 31 * term + at);
      const index = Math.max(1, next - back);
      for (const [which, cache] of caches.entries()) {
        if (action === 'push') cache.push({ index: next, term, type: 0, data });
        else if (action === 'cut') cache.cut(index);
        else cache.drop(index);
        pages[which]!.push(cache.page(cache.firstIndex ?? 1, next + 1, BYTES_MAX));
        pages[which]!.push(cache.page(index, next, length));
      }
      if (action !== 'drop') next = action === 'push' ? next + 1 : index;
    }
    // Compared last, because a page must also outlast later writes to the ring.
    expect(pages[0]!.map(shown)).toEqual(pages[1]!.map(shown));
  });
  await fc.assert(property, { numRuns: 100 });
});
