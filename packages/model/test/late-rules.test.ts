import { expect, it } from 'vitest';
import { callerState, undoes } from '../src/late/rules.ts';

it.each([
  ['replacesValue', false],
  ['takes', true],
] as const)(
  'drops a closed command that %s only after 250 ms (fault: %s)',
  (effect, hasMetFault) => {
    const isDropped = (ageMs: number, isReading = false) => {
      const signs = { ageMs, isGone: true, isReading, mayHaveLeftUnseen: false, hasMetFault };
      return undoes(callerState(signs), effect);
    };
    expect([isDropped(250), isDropped(251), isDropped(251, true)]).toEqual([false, true, false]);
  },
);
