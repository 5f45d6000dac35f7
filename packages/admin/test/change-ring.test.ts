import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { ChangeRing } from '../src/locks/change-ring.ts';

it('returns the newest keys and owners that fit, whenever they are read', async () => {
  const text = fc
    .tuple(fc.constantFrom('a', 'b', '\xff', '\u0103'), fc.constantFrom(0, 1, 5, 20, 40, 900, 3000))
    .map(([letter, count]) => letter.repeat(count));
  const batch = fc.array(fc.record({ key: text, owner: text }), { maxLength: 30, size: 'max' });
  await fc.assert(
    fc.property(fc.array(batch), (batches) => {
      const ring = new ChangeRing(4, 5000);
      const kept: { key: string; owner: string }[] = [];
      const bytes = () => kept.reduce((sum, one) => sum + one.key.length + one.owner.length, 0);
      for (const events of batches) {
        for (const { key, owner } of events) {
          ring.append(0, key, 'granted', owner, 1, 0, ring.end, 0);
          kept.push({ key, owner });
          while (kept.length > 4 || bytes() > 5000) kept.shift();
        }
        const length = ring.end - ring.first;
        expect(Array.from({ length }, (_, i) => ring.entry(ring.first + i))).toMatchObject(kept);
      }
    }),
    { seed: 1 },
  );
});
