import { describe, expect, it } from 'vitest';
import { createRaft, MemoryLog, type RaftOptions, type RecoveringRaft } from '../src/index.ts';
import { RULES } from '../src/rules.ts';
import { configurationOf } from './single-member.ts';

const required = (voters = [1]) => ({
  id: 1,
  incarnation: 1,
  log: new MemoryLog(configurationOf(voters)),
});

/** Elects the only voter, which then applies entry 1. */
function elect(options: RaftOptions, log = options.log as MemoryLog): RecoveringRaft {
  const raft = createRaft(options);
  raft.campaign();
  while (raft.hasReady()) {
    const { append, committed } = raft.ready();
    for (const { index } of committed) raft.appliedTo(index);
    if (append === undefined) continue;
    log.write(append);
    raft.appendDone(append.sequence);
    for (const message of append.after) raft.step(message);
  }
  return raft;
}

describe('settings', () => {
  it('need only id, incarnation and log, and undefined means the default', () => {
    expect(elect(required()).commit).toBe(1);
    expect(elect(Object.freeze({ ...required(), mayVote: undefined })).commit).toBe(1);
    expect(elect({ ...required(), mayCampaign: () => false }).role).toBe('follower');
  });

  it.each([1, 2 ** 32])('spread the election timeouts of ids that are %d apart', (step) => {
    const timeouts = new Set<number>();
    for (let id = step; id <= 300 * step; id += step) {
      const raft = createRaft({ ...required([id]), id, heartbeatTicks: 2 });
      let ticks = 0;
      for (; raft.role === 'follower'; ticks++) raft.tick();
      timeouts.add(ticks);
    }
    expect(timeouts).toEqual(new Set(Array.from({ length: 20 }, (_, i) => 20 + i)));
  });

  it.each([
    [{ id: 0 }, 'member id 0 must be an integer other than 0'],
    [{ id: '1' }, 'id must be of type number, not string'],
    [{ incarnation: undefined }, 'incarnation undefined must be a positive integer'],
    [{ log: undefined }, 'log must be a LogReader'],
    [{ electionTick: 20 }, /electionTick is not a setting: use .*electionTicks/],
    [{ electionTicks: 1 }, 'electionTicks 1 must exceed heartbeatTicks 1'],
    [{ appendBytesMax: 0 }, 'appendBytesMax 0 must be a positive integer'],
    [{ mayVote: false }, 'mayVote must be of type function, not boolean'],
  ])('refuse %o', (wrong, message) => {
    expect(() => createRaft({ ...required(), ...wrong } as RaftOptions)).toThrow(message);
  });

  it('may be a complete class instance with other properties', () => {
    class Settings {
      readonly #isHealthy = true;
      name = 'not a setting';
      electionTicks = 12.5;
      heartbeatTicks = 1;
      appendBytesMax = 100;
      appendEntriesMax = 100;
      inflightAppendsMax = 100;
      inflightBytesMax = 100;
      uncommittedBytesMax = 100;
      committedBytesMax = 100;
      random = () => 4;
      termStart = () => new Uint8Array();
      mayCampaign = () => true;
      mayVote() {
        return this.#isHealthy;
      }
    }
    expect(elect(Object.assign(new Settings(), required())).commit).toBe(1);
  });
});

describe('a step out of order names its rule', () => {
  const configuration = configurationOf([1]);

  it.each<[keyof typeof RULES, (raft: RecoveringRaft) => unknown]>([
    ['appendDone', (raft) => raft.appendDone(99)],
    ['appliedTo', (raft) => raft.appliedTo(2)],
    ['appliedTo', (raft) => raft.appliedTo(0)],
    ['compactApplied', (raft) => raft.compacted(3)],
    ['newerSnapshot', (raft) => raft.snapshotInstalled({ index: 1, term: 1, configuration })],
    ['leaderSnapshot', (raft) => raft.snapshotInstalled({ index: 5, term: 1, configuration })],
    ['readContext', (raft) => raft.readIndex({ member: 2, incarnation: 1, counter: 1 })],
    ['oneChange', (raft) => raft.applyConfiguration({ configuration: configurationOf([2]) })],
    ['recoverFirst', (raft) => raft.abstainThrough(5)],
    ['recoverFirst', (raft) => raft.restore([])],
    ['configuration', () => createRaft(required([]))],
    ['storeFirst', () => elect(required(), new MemoryLog(configuration))],
  ])('%s', (rule, misuse) => {
    const raft = elect(required());
    expect(() => misuse(raft)).toThrow(RULES[rule]);
  });

  it('restart', () => {
    const options = required();
    options.log.setApplied(5, configuration);
    expect(() => createRaft(options)).toThrow(RULES.restart);
  });
});
