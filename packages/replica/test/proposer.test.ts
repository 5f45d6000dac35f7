import {
  decodeEntry,
  type LinkInfo,
  type LogEntry,
  toByteString,
  utf8Bytes,
} from '@lockstep/model';
import type { DeferringRaft, ProposeResult } from '@lockstep/raft';
import { describe, expect, it } from 'vitest';
import { Forwarder } from '../src/requests/forwarder.ts';
import { Proposer } from '../src/requests/proposer.ts';
import { RecentChanges } from '../src/requests/recent-changes.ts';
import { RunQueue } from '../src/requests/run-queue.ts';

const body = (text: string) => utf8Bytes(text);

describe('the proposer', () => {
  const link = (member: number, number: number): LinkInfo => ({
    member,
    incarnation: 1,
    link: number,
  });
  const run = (first: number, ...texts: string[]) => ({
    origin: 2,
    incarnation: 1,
    first,
    commands: texts.map(body),
  });

  const applied = (sequence = 0, index = 0) => ({ sequence, index });

  function proposing() {
    const forwarder = new Forwarder(1, 1, 1 << 20);
    forwarder.retarget(1, 0, 1, 0);
    const entries: LogEntry[] = [];
    const answers: ProposeResult[] = [];
    const propose = (data: readonly Uint8Array[]): ProposeResult => {
      const answer = answers.shift() ?? 'ok';
      if (answer === 'ok') entries.push(decodeEntry(data[0]!));
      return answer;
    };
    const raft = {
      propose,
      awaitedBy: () => {},
      get lastIndex() {
        return entries.length;
      },
    } as unknown as DeferringRaft;
    const state = () => ({ appliedIndex: 0, revision: 1 });
    const queue = new RunQueue({ changes: new RecentChanges(), state, clockOffsetMs: () => 0 });
    const proposer = new Proposer(1, queue, () => undefined);
    const times = { clusterMs: 10, wallMs: 20 };
    const go = (held = false) => {
      const own = forwarder.peek(1, 1 << 20, 100);
      if (own !== undefined) {
        queue.push(own, undefined, 0);
        forwarder.markSent(own, 0);
      }
      return proposer.propose(raft, () => times, held, 0);
    };
    const texts = () =>
      entries.map((entry) => entry.runs.flatMap((r) => r.commands.map(toByteString)).join(' '));
    return { forwarder, proposer, entries, answers, go, texts };
  }

  it('takes the runs of an origin without holes and names the number it wants', () => {
    const { proposer, go, texts } = proposing();
    expect(proposer.takeRun(link(2, 1), run(4, 'd', 'e'), applied())).toBe(0);
    expect(proposer.takeRun(link(2, 1), run(7, 'g'), applied())).toBe(6);
    expect(proposer.takeRun(link(2, 1), run(6, 'f'), applied())).toBe(0);
    go();
    expect(texts()).toEqual(['d e f']);
  });

  it('goes on behind what is applied, though another link brought it', () => {
    const { proposer, go, texts } = proposing();
    proposer.takeRun(link(2, 1), run(1, 'a'), applied());
    // The origin has learnt from the log that 2 to 6 are applied, and begins behind them.
    expect(proposer.takeRun(link(2, 1), run(7, 'g'), applied(5))).toBe(6);
    expect(proposer.takeRun(link(2, 1), run(7, 'g'), applied(6))).toBe(0);
    go();
    expect(texts()).toEqual(['a g']);
  });

  it('proposes a command once, however often its origin sends it over one link', () => {
    const { proposer, go, texts } = proposing();
    proposer.takeRun(link(2, 1), run(1, 'a', 'b'), applied());
    go();
    proposer.takeRun(link(2, 1), run(1, 'a', 'b'), applied());
    go();
    proposer.takeRun(link(2, 1), run(1, 'a', 'b', 'c'), applied());
    go();
    expect(texts()).toEqual(['a b', 'c']);
  });

  it('proposes again what followed a lost first run, and is therefore void', () => {
    const { proposer, go, texts } = proposing();
    proposer.takeRun(link(2, 1), run(3, 'c', 'd'), applied());
    go();
    proposer.takeRun(link(2, 1), run(1, 'a'), applied());
    proposer.takeRun(link(2, 1), run(2, 'b', 'c'), applied());
    proposer.takeRun(link(2, 1), run(4, 'd'), applied());
    go();
    expect(texts()).toEqual(['c d', 'a b c d']);
  });

  it('proposes again what was void, but not what was applied', () => {
    const { proposer, go, texts } = proposing();
    proposer.takeRun(link(2, 1), run(1, 'a'), applied());
    go();
    proposer.takeRun(link(2, 1), run(1, 'a', 'b'), applied(1, 1));
    go();
    proposer.takeRun(link(2, 1), run(2, 'b'), applied(1, 1));
    go();
    expect(texts()).toEqual(['a', 'b']);
    proposer.takeRun(link(2, 1), run(2, 'b'), applied(1, 2));
    go();
    expect(texts()).toEqual(['a', 'b', 'b']);
  });

  it('proposes its own commands once, however long their commit takes', () => {
    const { forwarder, go, texts } = proposing();
    forwarder.submit(body('own'), undefined, 100_000);
    go();
    forwarder.tick(5000, 1000);
    go();
    expect(texts()).toEqual(['own']);
  });

  it('takes runs from the newest link only', () => {
    const { proposer, go, texts } = proposing();
    proposer.takeRun(link(2, 5), run(1, 'new'), applied());
    proposer.takeRun(link(2, 4), run(1, 'old'), applied());
    go();
    expect(texts()).toEqual(['new']);
  });

  it('takes no run that claims another origin than its link', () => {
    const { proposer, go, texts } = proposing();
    proposer.takeRun(link(3, 1), run(1, 'forged'), applied());
    go();
    expect(texts()).toEqual([]);
  });

  it('keeps everything in order when raft refuses for a while', () => {
    const { forwarder, proposer, answers, go, texts } = proposing();
    proposer.takeRun(link(2, 1), run(1, 'a'), applied());
    forwarder.submit(body('own'), undefined, 100);
    answers.push('overloaded');
    expect(go()).toBe(0);
    expect(go()).toBe(1);
    expect(texts()).toEqual(['a own']);
    expect(go()).toBe(0);
  });

  it('lets renewals pass while proposals are held', () => {
    const { proposer, entries, go, texts } = proposing();
    proposer.takeRun(link(2, 1), run(1, 'a'), applied());
    proposer.takeRenewals({ origin: 2, incarnation: 1, ticket: 3, leases: [9] });
    go(true);
    expect(entries.map((entry) => [entry.renewals.length, entry.runs.length])).toEqual([[1, 0]]);
    go(false);
    expect(texts()).toEqual(['', 'a']);
  });
});
