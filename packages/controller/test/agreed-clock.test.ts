import { expect, it } from 'vitest';
import { AgreedClock } from '../src/index.ts';

const [TRUE, HOUR] = [1_700_000_000_000, 3_600_000];

it.each([0, 1, 2].flatMap((wrong) => [HOUR, -HOUR].map((error) => [wrong, error] as const)))(
  'ignores clock %i, which is off by %i ms, also after another member has stopped',
  (wrong, error) => {
    const clock = new AgreedClock();
    const stopped = wrong === 2 ? 1 : 2;
    for (let at = 0; at < 30_000; at += 1000) {
      const wallOf = (member: number) => TRUE + at + (member === wrong ? error : 0);
      for (const peer of [1, 2])
        if (at === 0 || peer !== stopped) clock.heard(peer, wallOf(peer), at);
      expect(clock.read(wallOf(0), at, [1, 2])).toBe(TRUE + at);
    }
  },
);

it('ignores two wrong clocks of five, also after two right members have stopped', () => {
  const clock = new AgreedClock();
  for (let at = 0; at < 30_000; at += 1000) {
    for (const peer of [1, 2]) clock.heard(peer, TRUE + at + HOUR, at);
    if (at === 0) for (const peer of [3, 4]) clock.heard(peer, TRUE, at);
    expect(clock.read(TRUE + at, at, [1, 2, 3, 4])).toBe(TRUE + at);
  }
});

it('waits for a second member, and then for a third if they disagree', () => {
  const clock = new AgreedClock();
  expect(clock.read(TRUE + HOUR, 0, [1, 2])).toBeUndefined();
  clock.heard(1, TRUE, 0);
  expect(clock.read(TRUE + HOUR, 0, [1, 2])).toBeUndefined();
  expect(clock.read(TRUE + HOUR + 3000, 3000, [1, 2])).toBe(TRUE + 3000);
});

it("goes by a lone member's own clock", () => {
  expect(new AgreedClock().read(TRUE, 12.345, [])).toBe(TRUE);
});
