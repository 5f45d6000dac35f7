import { FEATURE_LEVEL } from '@lockstep/state-machine';
import { expect, it } from 'vitest';
import { checkValue } from '../src/settings/option-value.ts';
import { OPTIONS } from '../src/settings/options.ts';

it('--max-feature-level accepts the levels of this version, and nothing else', () => {
  const { type } = OPTIONS.find(({ name }) => name === 'max-feature-level')!;
  const check = (text: string): string => checkValue('--max-feature-level', type, text);
  expect(check(` ${FEATURE_LEVEL} `)).toBe(`${FEATURE_LEVEL}`);
  for (const text of [`${FEATURE_LEVEL + 1}`, '-1', '0.3.0', '3.5', '']) {
    expect(() => check(text)).toThrow(`accepts 0 to ${FEATURE_LEVEL}`);
  }
});
