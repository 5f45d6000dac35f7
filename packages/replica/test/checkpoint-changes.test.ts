import { expect, it } from 'vitest';
import { CheckpointChanges } from '../src/index.ts';

const VALUE = Uint8Array.of(1);

it.each([
  ['create delete', []],
  ['create replace delete', []],
  ['create delete create', [VALUE]],
  ['replace delete', [undefined]],
  ['delete create delete', [undefined]],
])('a batch deletes only a row that may be stored: %s', (steps, written) => {
  const changes = new CheckpointChanges();
  for (const step of steps.split(' ')) {
    changes.set('p', 'k', step === 'delete' ? undefined : VALUE, step === 'create');
  }
  expect([...changes].map(({ value }) => value)).toEqual(written);
});
