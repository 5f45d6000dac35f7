import { describe, expect, test } from 'vitest';
import { configurationOf, only, SingleMember } from './single-member.ts';

describe('membership', () => {
  test('the leader probes a new voter, and needs it for the larger quorum', () => {
    const member = new SingleMember();
    member.lead();
    member.acknowledge(2, 1);
    member.raft.applyConfiguration({ configuration: configurationOf([1, 2, 3, 4]) });
    expect(only(member.take(), 'append')).toMatchObject([{ to: 4, prevIndex: 1 }]);
    member.propose('x');
    member.acknowledge(2, 2);
    expect(member.raft.commit).toBe(1);
    member.acknowledge(4, 2);
    expect(member.raft.commit).toBe(2);
  });

  test('removing a voter commits the entries that the remaining quorum has', () => {
    const member = new SingleMember({ voters: [1, 2] });
    member.lead();
    expect(member.raft.commit).toBe(0);
    member.raft.applyConfiguration({ configuration: configurationOf([1]) });
    expect(member.raft.commit).toBe(1);
  });

  test('a vetoed change leaves the configuration unchanged', () => {
    const member = new SingleMember();
    expect(member.raft.applyConfiguration(undefined).voters).toEqual([1, 2, 3]);
  });
});
