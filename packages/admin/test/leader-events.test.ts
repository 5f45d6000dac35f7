import { expect, test } from 'vitest';
import type { TimelineEvent } from '../src/api.ts';
import { mergeLeaderEvents } from '../src/index.ts';

const report = (member: string, at: number, term = 2): TimelineEvent => ({
  kind: 'leader',
  level: 'info',
  text: `n1 is the leader in term ${term}.`,
  member,
  at,
});

test('reports of one leader within ten seconds become one', () => {
  const events = [report('n1', 0), report('n2', 9_999), report('n3', 19_999)];
  expect(mergeLeaderEvents(events)).toEqual([events[0], events[2]]);
});

test('a leader that was shown is left out, and the next one is kept', () => {
  const events = [report('n1', 0), report('n1', 900, 3)];
  expect(mergeLeaderEvents(events, [report('n2', 5)])).toEqual([events[1]]);
});

test('other events are kept, also with the same text', () => {
  const events = ['n1', 'n2'].map((member) => ({ ...report(member, 0), kind: 'quorum' as const }));
  expect(mergeLeaderEvents(events, events)).toEqual(events);
});
