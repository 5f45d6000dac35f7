import { expect, it } from 'vitest';
import { PartedMap } from '../src/records/parted-map.ts';

it.each([0, 16_381])('holds what a Map would hold, with %i bytes behind each key', (bytes) => {
  const map = new PartedMap<number>();
  const model = new Map<string, number>();
  for (let i = 0; i < 1500; i++) {
    const key = (i % 3 === 0 ? `lock:${i % 200}:mutex` : `${i % 300}`) + ' '.repeat(bytes);
    if (i % 7 === 0) {
      map.delete(key);
      model.delete(key);
    } else {
      map.set(key, i);
      model.set(key, i);
    }
    expect(map.get(key)).toBe(model.get(key));
    expect(map.has(key)).toBe(model.has(key));
  }
  expect(map.size).toBe(model.size);
  expect([...map.keys()].sort()).toEqual([...model.keys()].sort());
  expect([...map.values()].sort()).toEqual([...model.values()].sort());
});
