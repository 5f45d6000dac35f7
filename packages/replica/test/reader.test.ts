import type { Raft, ReadContext } from '@lockstep/raft';
import { describe, expect, it } from 'vitest';
import { Reader } from '../src/requests/reader.ts';

const TIMES = { clusterMs: 0, wallMs: 0 };

/** Barriers by name, each asked for in a turn of its own, and who was let through. */
function inTurns(...names: string[]) {
  const reader = new Reader(1, 1);
  const asked: ReadContext[] = [];
  const reached: string[] = [];
  const raft = { readIndex: (context: ReadContext) => asked.push(context) } as unknown as Raft;
  const ask = (name?: string) => {
    const waiter = { reached: () => void reached.push(name!), failed: () => undefined };
    if (name !== undefined) reader.add(waiter, 1000);
    reader.ask(raft);
  };
  for (const name of names) ask(name);
  return { reader, asked, reached, ask };
}

describe('barriers', () => {
  it('are let through in their order when the answer to the first is lost', () => {
    const { reader, asked, reached } = inTurns('a', 'b', 'c');
    reader.state({ context: asked[1]!, index: 7 }, TIMES);
    reader.drop(asked[0]!);
    reader.state({ context: asked[2]!, index: 6 }, TIMES);
    reader.applied(6);
    expect(reached).toEqual([]);
    reader.applied(7);
    expect(reached).toEqual(['a', 'b', 'c']);
  });

  it('that were dropped wait for the next question, or for a leader', () => {
    const { reader, asked, reached, ask } = inTurns('a', 'b', 'c');
    reader.drop(asked[2]!);
    reader.drop(asked[0]!);
    ask('d');
    expect(asked).toHaveLength(3);
    reader.state({ context: asked[1]!, index: 1 }, TIMES);
    reader.applied(1);
    expect(reached).toEqual(['a', 'b']);
    reader.leaderAppeared(1);
    ask();
    reader.state({ context: asked[3]!, index: 1 }, TIMES);
    reader.applied(1);
    expect(reached).toEqual(['a', 'b', 'c', 'd']);
  });

  it.each([[[]], [['d']]])('above the commit index ask a new leader again, before %j', (later) => {
    const { reader, asked, reached, ask } = inTurns('a', 'b', 'c', ...later);
    for (const [at, index] of [5, 8, 9].entries()) {
      reader.state({ context: asked[at]!, index }, TIMES);
    }
    reader.leaderAppeared(5);
    reader.applied(5);
    expect(reached).toEqual(['a']);
    ask();
    reader.state({ context: asked[3]!, index: 6 }, TIMES);
    reader.applied(6);
    expect(reached).toEqual(['a', 'b', 'c', ...later]);
  });

  it('may be more than a call takes arguments when their leader is lost', () => {
    const reader = new Reader(1, 1);
    const asked: ReadContext[] = [];
    const raft = { readIndex: (context: ReadContext) => asked.push(context) } as unknown as Raft;
    const count = 190_000;
    let failed = 0;
    const waiter = { reached: () => undefined, failed: () => void failed++ };
    for (let i = 0; i < count; i++) reader.add(waiter, 1000);
    reader.ask(raft);
    reader.drop(asked[0]!);
    expect(reader.count).toBe(count);
    reader.leaderAppeared(1);
    reader.ask(raft);
    expect(asked).toHaveLength(2);
    reader.abandon();
    expect([failed, reader.count]).toEqual([count, 0]);
  });
});
