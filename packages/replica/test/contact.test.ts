import { NO_MEMBER } from '@lockstep/model';
import { describe, expect, it } from 'vitest';
import { Contact } from '../src/membership/contact.ts';

const configuration = {
  voters: [1, 2, 3],
  votersOutgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
};

const clock = { wallMs: () => 0 };

describe('contact', () => {
  const sample = (echoMs: number, wallMs: number, quorum = true) =>
    ({ kind: 'clock', wallMs, stampMs: 1, echoMs, quorum }) as const;

  it('counts a majority that heard this member within an election timeout', () => {
    const contact = new Contact(1, 1000, 50);
    expect(contact.quorumLive(configuration, 100)).toBe(false);
    contact.received(2, sample(90, 0), 100);
    expect(contact.quorumLive(configuration, 100)).toBe(true);
    expect(contact.quorumLive(configuration, 1089)).toBe(true);
    expect(contact.quorumLive(configuration, 1090)).toBe(false);
  });

  it('needs a majority of both halves of a joint configuration', () => {
    const contact = new Contact(1, 1000, 50);
    contact.received(2, sample(90, 0), 100);
    const joint = { ...configuration, votersOutgoing: [1, 4, 5] };
    expect(contact.quorumLive(joint, 100)).toBe(false);
    contact.received(4, sample(95, 0), 100);
    expect(contact.quorumLive(joint, 100)).toBe(true);
  });

  it('is lost when the leader says that it has no majority itself', () => {
    const contact = new Contact(1, 1000, 50);
    contact.received(2, sample(90, 0, true), 100);
    expect(contact.throughLeader(2, configuration, 100)).toBe(true);
    contact.received(2, sample(95, 0, false), 110);
    expect(contact.throughLeader(2, configuration, 110)).toBe(false);
  });

  it('outlives a change of leader by an election timeout, counted from what the old one heard', () => {
    const contact = new Contact(1, 1000, 50);
    contact.received(2, sample(90, 0, true), 100);
    expect(contact.throughLeader(2, configuration, 100)).toBe(true);
    expect(contact.throughLeader(NO_MEMBER, configuration, 200)).toBe(true);
    contact.received(3, sample(150, 0, false), 300);
    expect(contact.throughLeader(3, configuration, 300)).toBe(true);
    expect(contact.throughLeader(3, configuration, 1089)).toBe(true);
    expect(contact.throughLeader(3, configuration, 1090)).toBe(false);
    contact.received(3, sample(1000, 0, true), 1100);
    expect(contact.throughLeader(3, configuration, 1100)).toBe(true);
  });

  it('outlives own leadership by an election timeout, counted from the majority', () => {
    const contact = new Contact(1, 1000, 50);
    contact.received(2, sample(90, 0), 100);
    contact.received(3, sample(40, 0), 100);
    expect(contact.throughLeader(1, configuration, 100)).toBe(true);
    expect(contact.throughLeader(NO_MEMBER, configuration, 120)).toBe(true);
    expect(contact.throughLeader(NO_MEMBER, configuration, 1089)).toBe(true);
    expect(contact.throughLeader(NO_MEMBER, configuration, 1090)).toBe(false);
  });

  it('takes the median of the wall clocks heard lately', () => {
    const contact = new Contact(1, 1000, 50);
    for (const [member, wallMs] of [
      [2, 2_000_000],
      [3, 9_000_000],
    ] as const) {
      contact.heard(member, 100);
      contact.received(member, sample(-1, wallMs), 100);
    }
    expect(contact.medianWallMs(150, 1_000_000)).toBe(2_000_050);
    contact.heard(2, 5000);
    expect(contact.medianWallMs(5000, 1_000_000)).toBe(1_000_000);
  });

  it('echoes no stamp of an earlier link', () => {
    const contact = new Contact(1, 1000, 50);
    contact.received(2, sample(-1, 0), 100);
    expect(contact.sample(2, 200, true, clock)).toMatchObject({ stampMs: 200, echoMs: 1 });
    contact.linkChanged(2);
    expect(contact.sample(2, 220, true, clock)).toMatchObject({ echoMs: -1 });
    expect(contact.sample(2, 250, true, clock)).toBe(undefined);
  });

  it('sends a sample early only for a new quorum, or for the end of a silence', () => {
    const contact = new Contact(1, 1000, 50);
    const stamped = (stampMs: number) => contact.received(2, { ...sample(-1, 0), stampMs }, 0);
    stamped(7000);
    contact.sample(2, 0, false, clock);
    expect(contact.sample(2, 1, false, clock)).toBe(undefined);
    expect(contact.sample(2, 2, true, clock)).toMatchObject({ quorum: true });
    stamped(7400);
    expect(contact.sample(2, 3, true, clock)).toBe(undefined);
    stamped(7500);
    expect(contact.sample(2, 4, true, clock)).toMatchObject({ echoMs: 7500 });
    expect(contact.sample(2, 5, true, clock)).toBe(undefined);
    expect(contact.sample(2, 6, false, clock)).toBe(undefined);
  });
});

it("knows a restarted peer's clock after the first frame in each direction", () => {
  const leader = new Contact(1, 1000, 50);
  const exchange = (peer: Contact, nowMs: number, offsetMs: number) => {
    const asked = leader.sample(2, nowMs, true, clock);
    if (asked) peer.received(1, asked, nowMs - offsetMs);
    const answer = peer.sample(1, nowMs - offsetMs, true, clock);
    if (answer) leader.received(2, answer, nowMs);
  };
  exchange(new Contact(2, 1000, 50), 9000, 100);
  expect(leader.clockOffsetMs(2)).toBe(100);

  const restarted = new Contact(2, 1000, 50);
  leader.linkChanged(2);
  restarted.linkChanged(1);
  leader.received(2, restarted.sample(1, 10, true, clock)!, 9010);
  exchange(restarted, 9020, 9000);
  expect(leader.clockOffsetMs(2)).toBe(9000);
});
