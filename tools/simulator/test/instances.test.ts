// @module-tag quick

import { expect, it } from 'vitest';
import { simulate } from '../src/index.ts';

it.each([
  ['jobs', 4, 'attempts of jobs'],
  ['jobs', 44, 'attempts of 0.11.0'],
  ['groups', 1, 'partitions taken'],
  ['crash-loop', 3, 'partitions taken'],
] as const)('the controller keeps every promise in %s', async (scenario, seed, count) => {
  const { violation, counts } = await simulate({ scenario, seed });
  expect(violation, `npm run simulate -- --scenario ${scenario} --seed ${seed}`).toBeUndefined();
  expect(counts.get(count)).toBeGreaterThan(0);
});
