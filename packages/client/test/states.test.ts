// @module-tag change

import { readFileSync } from 'node:fs';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Random } from '../../../test/chaos/random.ts';
import { rounds } from '../../../test/support/rounds.ts';
import { clock } from '../src/async/clock.ts';
import { STATES } from '../src/recipes/hold-states.ts';
import { Scenario } from './virtual/scenario.ts';
import { VirtualTime } from './virtual/time.ts';

const LOSSES = ['closed', 'step-down', 'removed', 'unconfirmed'];
/** All that a program may see. In the long run, each must occur. */
const EXPECTED = [
  ...['work', 'term', 'manual'].flatMap((kind) => [
    `${kind} - - valid`,
    `${kind} stopping ${kind === 'work' ? '-' : 'signal'} valid`,
    ...LOSSES.map((loss) => `${kind} stopping signal ${loss}`),
  ]),
  'manual stopping signal released',
  'success during a close',
  'the release found a loss',
];

it('keeps to the table under closes, step-downs, unlocks, lost messages and blocked loops', async () => {
  const real = { ...clock };
  onTestFinished(() => void [Object.assign(clock, real), vi.restoreAllMocks()]);
  const seen = new Set<string>();
  for (let seed = 1; seed <= rounds(8, 500); seed++) {
    const [time, jitter] = [new VirtualTime(), new Random(seed, 'jitter')];
    Object.assign(clock, time.clientClock);
    vi.spyOn(Math, 'random').mockImplementation(() => jitter.next());
    const scenario = new Scenario(time, new Random(seed, 'scenario'), seen);
    await time.run(scenario.run(), 400_000).catch((cause) => {
      throw new Error(`seed ${seed}: ${cause.message}`, { cause });
    });
  }
  expect([...seen].filter((one) => !EXPECTED.includes(one))).toEqual([]);
  expect(seen.size).toBeGreaterThanOrEqual(rounds(12, EXPECTED.length));
}, 1_800_000);

it("has the README's states", () => {
  const readme = readFileSync(new URL('../README.md', import.meta.url), 'utf8');
  const fired = (has: boolean) => (has ? 'fired' : '');
  for (const [state, { stopping, signal, isValid, lock }] of Object.entries(STATES)) {
    const cells = [state, fired(stopping), fired(signal), isValid ? 'work' : 'throw', lock];
    expect(readme).toContain(`| ${cells.join(' | ')}`.replaceAll('  ', ' '));
  }
});
