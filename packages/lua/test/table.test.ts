import { expect, it, vi } from 'vitest';
import { LuaTable } from '../src/table.ts';

it('is traversed without looking a key up', () => {
  const table = LuaTable.fromObject({ a: 1, b: 2 });
  const get = vi.spyOn(Map.prototype, 'get');
  const entries = [table.next(undefined), table.next('a'), table.next('b')];
  const lookUps = get.mock.calls.length;
  get.mockRestore();
  expect(entries).toEqual([['a', 1], ['b', 2], null]);
  expect(lookUps).toBe(0);
});

it('does not go on from a key that was swept away', () => {
  const table = new LuaTable();
  for (let i = 0; i < 20; i++) table.set(`${i}`, i);
  expect(table.next(undefined)).toEqual(['0', 0]);
  for (let i = 0; i < 20; i++) table.set(`${i}`, undefined);
  table.set('new', 1);
  expect(table.next('0')).toBeUndefined();
});
