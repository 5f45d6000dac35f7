import { expect, it } from 'vitest';
import { runsOf } from '../src/state/runs.ts';
import { sharesOf } from '../src/state/shares.ts';
import { formatTime, withLocalTimes } from '../src/text/time.ts';
import { partitionsText } from '../src/text/work.ts';

const success = (seconds) => ({ outcome: 'succeeded', startedAt: 0, endedAt: 1000 * seconds });
const slowOnes = (...seconds) =>
  runsOf({ history: seconds.map(success), now: 0 })
    .attempts.filter(({ isSlow }) => isSlow)
    .map(({ ms }) => ms / 1000);

it('calls an attempt slow only beside enough others, and not for a few milliseconds', () => {
  expect(slowOnes(10, 11, 21, 23, 9)).toEqual([23]);
  expect(slowOnes(10, 100)).toEqual([]);
  expect(slowOnes(0.01, 0.01, 0.5)).toEqual([]);
});

it('lists the attempt that goes on first, without the error of an earlier one', () => {
  const run = { outcome: 'running', startedAt: 1000, error: 'earlier' };
  const [first] = runsOf({ history: [1, 1, 1].map(success), run, now: 9000 }).attempts;
  expect(first).toMatchObject({ outcome: 'running', ms: 8000, isSlow: true });
  expect(first.error).toBeUndefined();
});

it('gives a move to the instance that holds the partition, also if two have one owner', () => {
  const shares = sharesOf({
    name: 'orders',
    instances: [
      { id: 'a', owner: 'web', partitions: [0], held: [0, 1], failing: [] },
      { id: 'b', owner: 'web', partitions: [1, 2, 3, 4], held: [2], failing: [4] },
    ],
    otherHolders: [{ owner: 'gone', held: [3] }],
    unheld: [4],
    moves: [
      { from: 'web', to: 'web', partitions: [1] },
      { from: 'gone', to: 'web', partitions: [3] },
    ],
  });
  const moving = ({ leaving }) => leaving.flatMap(({ partitions }) => partitions);
  expect(shares.map((one) => [one.owner, one.held, moving(one), one.awaited])).toEqual([
    [undefined, [4], [], []],
    ['web', [0, 1], [1], []],
    ['web', [2], [], [1, 3]],
    ['gone', [3], [3], []],
  ]);
});

it('cuts a list of partitions after whole ranges', () => {
  const all = Array.from({ length: 65_536 }, (_, partition) => partition);
  expect(partitionsText(all, 2)).toBe('0-65535');
  const pairs = all.filter((one) => one % 4 < 2);
  expect(partitionsText(pairs, 2)).toBe('0-1, 4-5 and 32,764 more');
});

it('writes a local time with its zone, and with the year if that is another', () => {
  const now = new Date(2027, 5, 1, 2).getTime();
  expect(formatTime(now, now)).toMatch(/^1 Jun 02:00:00 \S+$/);
  expect(formatTime(new Date(2028, 0).getTime(), now)).toMatch(/^1 Jan 2028 00:00:00 \S+$/);
  expect(formatTime(Number.MAX_SAFE_INTEGER)).toBe('an invalid time');
});

it("rewrites the times in the server's sentences, but not in a name", () => {
  const start = "The job 'a 2020-01-01T00:00:00Z b' is due at";
  expect(withLocalTimes(`${start} 2020-01-01T00:00:00Z.`)).toBe(
    `${start} ${formatTime(Date.UTC(2020, 0))}.`,
  );
});
