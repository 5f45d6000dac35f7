import { expect, it } from 'vitest';
import { RevisionClock } from '../src/local/locks/revision-clock.ts';

it('knows the age of any revision to 0.5 %, however many came after it', () => {
  const clock = new RevisionClock(10);
  const times = new Map<number, number>();
  let time = 0;
  for (let revision = 11; revision < 300_000; revision++) {
    // Bursts with pauses between them.
    time += revision % 50_000 === 0 ? 3_600_000 : revision % 3;
    clock.advance(revision, time);
    if (revision % 997 === 0) times.set(revision, time);
  }
  expect(clock.ageOf(10, time)).toBeUndefined();
  for (const [revision, at] of times) {
    expect(Math.abs(clock.ageOf(revision, time)! - (time - at))).toBeLessThanOrEqual(
      (time - at) / 200,
    );
  }
});
