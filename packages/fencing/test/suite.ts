import { expect, it } from 'vitest';
import { FencedResource, type FenceStore, StaleTokenError } from '../src/index.ts';

export const NOT_TOKENS = [
  '',
  ' ',
  'x',
  Number.NaN,
  Infinity,
  null,
  undefined,
  9.5,
  0,
  -1,
  -1n,
  2n ** 53n,
  true,
  [9],
  {},
] as never[];

/** What every store of marks must do. `open` gives a second view of the same marks each time. */
export function testFenceStore(open: () => FenceStore | Promise<FenceStore>): void {
  it('accepts an equal or a higher token, refuses a lower one', async () => {
    const stock = new FencedResource('stock', await open());
    expect(await stock.guard(5, () => 'first')).toBe('first');
    expect(await stock.guard(5n, async () => 'again')).toBe('again');
    expect(await stock.guard('9', () => 'later')).toBe('later');
    let ran = false;
    const stale = stock.guard(8, () => {
      ran = true;
    });
    await expect(stale).rejects.toThrow(StaleTokenError);
    await expect(stale).rejects.toMatchObject({ token: 8, highest: 9, resource: 'stock' });
    expect(ran).toBe(false);
  });

  it('keeps resources apart, whatever their names', async () => {
    const store = await open();
    await new FencedResource('a/../b', store).guard(7, () => undefined);
    for (const name of ['b', 'A/../b', 'a/../b ', "'; --", '..']) {
      expect(await new FencedResource(name, store).guard(3, () => name)).toBe(name);
    }
  });

  it('checks tokens and names that are passed to the store directly', async () => {
    const store = await open();
    const work = async () => 'ran';
    await store.guard('42', '10' as never, work);
    for (const token of NOT_TOKENS) {
      await expect(store.guard('42', token, work), String(token)).rejects.toThrow(TypeError);
    }
    await expect(store.guard('42', '9' as never, work)).rejects.toThrow(StaleTokenError);
    await expect(store.guard(42 as never, 9, work)).rejects.toThrow(StaleTokenError);
    await expect(store.guard(undefined as never, 9, work)).rejects.toThrow(TypeError);
    expect([await store.highest?.('42'), await store.highest?.('unseen')]).toEqual([10, 0]);
  });

  it('keeps long names apart', async () => {
    const store = await open();
    for (const start of ['x'.repeat(213), 'x'.repeat(254), 'é'.repeat(500)]) {
      await store.guard(`${start}ab`, 7, async () => undefined);
      await store.guard(`${start}ac`, 3, async () => undefined);
      await expect(store.guard(`${start}ab`, 6, async () => 0)).rejects.toThrow(StaleTokenError);
    }
  });

  it('a mark stays raised when the work fails', async () => {
    const invoices = new FencedResource('invoices', await open());
    const failing = invoices.guard(4, () => Promise.reject(new Error('disk full')));
    await expect(failing).rejects.toThrow('disk full');
    await expect(invoices.guard(3, () => 'late')).rejects.toThrow(
      "Stale token 3 for 'invoices', highest is 4",
    );
    expect(await invoices.guard(4, () => 'retried')).toBe('retried');
  });

  it('runs nested guards, of the same resource too, and keeps their marks', async () => {
    const store = await open();
    const nest = (name: string, token: number, work = () => store.highest!(name)) =>
      store.guard('outer', 5, () => store.guard(name, token, work));
    expect([await nest('inner', 7), await nest('outer', 5)]).toEqual([7, 5]);
    await expect(nest('inner', 9, () => Promise.reject('mine'))).rejects.toBe('mine');
    await expect(nest('inner', 8)).rejects.toThrow(StaleTokenError);
    await expect(nest('outer', 4)).rejects.toThrow(StaleTokenError);
    await expect(nest('outer', 6)).rejects.toThrow('inside its guard with token 5');
  });

  it('does not hang when guards are nested in opposite orders', async () => {
    const store = await open();
    const nest = (outer: string, inner: string) =>
      store.guard(outer, 1, () => store.guard(inner, 1, async () => 'ran')).catch(String);
    const outcomes = await Promise.all([nest('left', 'right'), nest('right', 'left')]);
    expect(outcomes.sort()).toEqual([expect.stringMatching(/^ran$|same order/), 'ran']);
  });

  it('a higher token waits until the work under a lower one has ended', async () => {
    const orders = new FencedResource('orders', await open());
    const steps: string[] = [];
    let finish = (): void => undefined;
    const started = new Promise<void>((resolve) => {
      const held = new Promise<void>((release) => {
        finish = release;
      });
      void orders.guard(1, async () => {
        resolve();
        await held;
        steps.push('older');
      });
    });
    await started;
    const newer = orders.guard(2, () => steps.push('newer'));
    finish();
    await newer;
    expect(steps).toEqual(['older', 'newer']);
  });
}
