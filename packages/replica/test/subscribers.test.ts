import { expect, it } from 'vitest';
import { backgroundSink, Subscribers } from '../src/requests/subscribers.ts';

it('follows a sink whose `idle` changes, and serves background sinks in order', () => {
  const [subscribers, seen] = [new Subscribers(), [] as string[]];
  const sink = { idle: true, transaction: () => seen.push('plain'), skipped() {} };
  subscribers.add(backgroundSink({ transaction: () => seen.push('first') }));
  const remove = subscribers.add(sink);
  subscribers.add(backgroundSink({ skipped: () => seen.push('skipped') }));
  expect(subscribers.listening).toBe(false);
  sink.idle = false;
  expect(subscribers.listening).toBe(true);
  subscribers.transaction({ events: [] } as never);
  remove();
  expect(subscribers.listening).toBe(false);
  subscribers.transaction({ events: [] } as never);
  subscribers.skipped(1, 2);
  expect(seen).toEqual(['first', 'plain', 'first', 'skipped']);
});

it('calls the handler that a sink has now', () => {
  const [subscribers, seen] = [new Subscribers(), [] as string[]];
  const sink = { transaction: () => seen.push('old'), skipped() {} };
  subscribers.add(sink);
  sink.transaction = () => seen.push('new');
  subscribers.transaction({ events: [] } as never);
  expect(seen).toEqual(['new']);
});
