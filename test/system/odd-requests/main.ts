// node test/system/odd-requests/main.ts [--minutes 30] [--seed N] [--server MAIN.js]
import { parseArgs } from 'node:util';
import { type Counts, runRound } from './round.ts';

const SIZE = 20;

const text = { type: 'string' } as const;
const { values } = parseArgs({ options: { minutes: text, seed: text, server: text } });
const endMs = 60_000 * Number(values.minutes ?? 30);
let seed = Number(values.seed ?? Math.floor(Date.now() / 1000));
if (!Number.isInteger(seed) || seed < 0 || !(endMs >= 0)) {
  throw new Error('--seed and --minutes take a number from 0 up');
}
const counts: Counts = new Map();
const total = (field: 'sent' | 'accepted'): number =>
  [...counts.values()].reduce((sum, one) => sum + one[field], 0);
do {
  await runRound(seed, SIZE, counts, values.server);
  console.log(
    `seed ${seed++} passed; ${total('sent')} requests so far, ${total('accepted')} accepted`,
  );
} while (performance.now() < endMs);
const refused = [...counts].filter(([, { accepted }]) => accepted === 0).map(([name]) => name);
console.log(`Never accepted, of ${counts.size} commands: ${refused.join(', ') || 'none'}`);
