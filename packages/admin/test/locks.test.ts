import type { Sliced } from '@lockstep/model';
import type { LockRow } from '@lockstep/state-machine';
import { expect, it } from 'vitest';
import { openAdmin } from './open-admin.ts';

const ROWS = 30_000;

it('gathers and writes long lists of locks over many iterations, one list at a time', async () => {
  let iteration = 0;
  let ticker = setImmediate(function tick() {
    iteration++;
    ticker = setImmediate(tick);
  });
  const work = new Map<number, number>();
  function count(): void {
    work.set(iteration, (work.get(iteration) ?? 0) + 1);
    // Slices are measured in time, so a row must take some on a fast machine too.
    for (const endMs = performance.now() + 0.003; performance.now() < endMs;);
  }
  const row = (i: number) =>
    ({ door: 'redis', name: `lock-${i}`, holder: 'me', leaseMsLeft: 1, waiters: 0 }) as const;
  function* locks(): Sliced<LockRow[]> {
    const rows: LockRow[] = [];
    for (let i = 0; i < ROWS; i++) {
      count();
      rows.push({
        ...row(i),
        // Counts the writing of the row.
        get token() {
          count();
          return i;
        },
      });
      yield;
    }
    return rows;
  }
  const { admin, close } = await openAdmin({ locks });
  const ask = async () => (await fetch(`http://127.0.0.1:${admin.port}/locks`)).text();
  const texts = await Promise.all([ask(), ask()]);
  clearImmediate(ticker);
  await close();
  const expected = Array.from({ length: ROWS }, (_, i) => ({ ...row(i), token: i }));
  const whole = `${JSON.stringify({ locks: expected })}\n`;
  expect(texts.map((text) => text === whole)).toEqual([true, true]);
  expect(Math.max(...work.values())).toBeLessThan(ROWS / 4);
});
