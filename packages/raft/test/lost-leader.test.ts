import { describe, expect, test } from 'vitest';
import { ScenarioCluster } from './scenario-cluster.ts';
import { configurationOf, heartbeat, only, SingleMember, vote } from './single-member.ts';

/** Ticks until it asks for votes again. Timeouts are ten ticks, without chance. */
function nextRound(member: SingleMember): number {
  let ticks = 1;
  while (ticks < 100 && only(member.tick(1), 'vote').length === 0) ticks++;
  return ticks;
}

describe('a member whose link to the leader is lost', () => {
  const bereft = (): SingleMember => {
    const member = new SingleMember({});
    member.step(heartbeat({ from: 2 }));
    member.raft.leaderLinkLost(2);
    return member;
  };

  test('repeats a round without result soon, then ever later', () => {
    const member = bereft();
    expect(Array.from({ length: 5 }, () => nextRound(member))).toEqual([1, 2, 4, 10, 10]);
  });

  test('has a new leader within the election timeout although the vote is split', () => {
    const cluster = new ScenarioCluster(configurationOf([1, 2, 3]));
    cluster.member(1).raft.campaign();
    cluster.process(1);
    cluster.settle();
    cluster.cut.add(1);
    const others = [cluster.member(2), cluster.member(3)];
    for (const { raft } of others) raft.leaderLinkLost(1);
    const rolesAfterTick = (): string[] => {
      for (const { id, raft } of others) {
        raft.tick();
        cluster.process(id);
      }
      cluster.settle();
      return others.map(({ raft }) => raft.role).sort();
    };
    const roles = Array.from({ length: 9 }, rolesAfterTick);
    expect(roles[0]).toEqual(['candidate', 'candidate']);
    expect(roles.at(-1)).toEqual(['follower', 'leader']);
  });

  test.each([0, 1])('is in no hurry once a leader spoke, behind %i rounds', (rounds) => {
    const member = bereft();
    member.tick(rounds);
    member.step(heartbeat({ from: 2 }));
    expect([nextRound(member), nextRound(member)]).toEqual([10, 10]);
  });
});

test.each([true, false])(
  'a pre-candidate that refuses an older log asks again if it may still lead: %s',
  (mayStillLead) => {
    let mayLead = true;
    const settings = { isIdle: () => true, mayCampaign: () => mayLead };
    const member = new SingleMember({ log: [1, 1], settings });
    member.step(heartbeat({ from: 2 }));
    nextRound(member);
    mayLead = mayStillLead;
    const older = vote({ from: 3, term: 2, preVote: true, lastIndex: 1, lastTerm: 1 });
    const again = only(member.step(older), 'vote').filter(({ to }) => to === 3);
    expect(again).toMatchObject(mayStillLead ? [{ preVote: true, campaign: 1 }] : []);
  },
);
