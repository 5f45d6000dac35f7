import { expect, it } from 'vitest';
import { type DriverHost, MemoryLog, RaftDriver } from '../src/index.ts';
import { RULES } from '../src/rules.ts';
import { configurationOf } from './single-member.ts';

/** Its network is synchronous, so every driver is also entered from its own `send`. */
class Member {
  readonly log = new MemoryLog(configurationOf([1, 2, 3]));
  readonly state: number[] = [];
  readonly reads: (number[] | 'failed')[] = [];
  readonly host: DriverHost;
  readonly driver: RaftDriver;
  /** While set, writes wait here. */
  stalled: (() => void)[] | undefined;
  isCutOff = false;

  constructor(id: number, members: readonly Member[]) {
    this.host = {
      send: (message) => {
        const { driver, isCutOff } = members[message.to - 1]!;
        if (isCutOff || this.isCutOff) return;
        driver.raft.step(message);
        driver.flush();
      },
      store: (task, done) => {
        const write = () => {
          this.log.write(task);
          done();
        };
        if (this.stalled) this.stalled.push(write);
        else write();
      },
      apply: ({ data }) => this.state.push(data[0]!),
    };
    this.driver = new RaftDriver({ id, incarnation: 1, log: this.log }, this.host);
  }

  write(value: number): void {
    expect(this.driver.raft.propose([Uint8Array.of(value)])).toBe('ok');
    this.driver.flush();
  }

  read(): void {
    this.driver.read((isCurrent) => this.reads.push(isCurrent ? [...this.state] : 'failed'));
    this.driver.flush();
  }

  tick(count: number): void {
    for (let i = 0; i < count; i++) {
      this.driver.raft.tick();
      this.driver.flush();
    }
  }

  resume(): void {
    for (const write of this.stalled!) write();
    this.stalled = undefined;
  }
}

/** The first member leads. */
function cluster(): Member[] {
  const members: Member[] = [];
  for (const id of [1, 2, 3]) members.push(new Member(id, members));
  members[0].tick(20);
  return members;
}

it('applies a write only once a majority has stored it', () => {
  const [leader, second, third] = cluster();
  second.stalled = [];
  third.stalled = [];
  leader.write(7);
  expect(leader.state).toEqual([]);
  second.resume();
  expect([leader.state, second.state, third.state]).toEqual([[7], [7], []]);
});

it('holds a read until a lagging member has applied the earlier writes', () => {
  const [leader, lagging] = cluster();
  lagging.stalled = [];
  leader.write(7);
  lagging.read();
  expect(lagging.reads).toEqual([]);
  lagging.resume();
  expect(lagging.reads).toEqual([[7]]);
});

it('fails a confirmed read if the leader is lost before its entries arrive', () => {
  const [leader, lagging] = cluster();
  lagging.isCutOff = true;
  leader.write(7);
  lagging.isCutOff = false;
  lagging.read();
  lagging.isCutOff = true;
  lagging.tick(20);
  expect(lagging.reads).toEqual(['failed']);
});

it("fails an isolated leader's reads, and makes one attempt per flush for a retry", () => {
  const [leader] = cluster();
  leader.isCutOff = true;
  leader.read();
  leader.tick(20);
  expect(leader.reads).toEqual(['failed']);
  let failures = 0;
  const retry = (): void => leader.driver.read(() => ++failures < 100 && retry());
  retry();
  leader.tick(3);
  expect(failures).toBe(3);
});

it('asks for a snapshot again after a failed transfer', () => {
  const [leader, lagging] = cluster();
  lagging.isCutOff = true;
  leader.write(7);
  const meta = { index: 2, term: 1, configuration: configurationOf([1, 2, 3]) };
  leader.log.setApplied(2, meta.configuration);
  leader.log.compact(2);
  let attempts = 0;
  leader.host.sendSnapshot = (_to, done) => {
    if (++attempts === 2) lagging.driver.raft.snapshotInstalled(meta);
    done(attempts === 2);
  };
  lagging.isCutOff = false;
  leader.tick(10);
  leader.write(8);
  expect([attempts, lagging.state]).toEqual([2, [8]]);
});

it('refuses tasks that finish out of order', () => {
  const [leader] = cluster();
  const finishers: (() => void)[] = [];
  leader.host.store = (_task, done) => finishers.push(done);
  leader.write(1);
  leader.write(2);
  expect(finishers[1]).toThrow(RULES.storeInOrder);
});

it.each<[string, Partial<DriverHost>]>([
  [RULES.storeFirst, { store: (_task, done) => done() }],
  ['apply must be synchronous', { apply: async () => {} }],
])('stops for good with the rule: %s', (rule, wrong) => {
  const [leader] = cluster();
  Object.assign(leader.host, wrong);
  expect(() => leader.write(1)).toThrow(rule);
  expect(() => leader.tick(1)).toThrow('restart the member');
});

it('names the function that a change of members needs', () => {
  const [{ driver }] = cluster();
  driver.raft.proposeConfiguration(new Uint8Array());
  expect(() => driver.flush()).toThrow('needs changeMembers');
});

const JOINT = configurationOf([1, 2], {
  votersOutgoing: [1, 2, 3],
  learnersNext: [3],
  autoLeave: true,
});
const LEFT = configurationOf([1, 2], { learners: [3] });

/** Each host decodes JSON, and would throw on any other entry. */
function jointCluster(joint = JOINT) {
  const members = cluster();
  const seen: string[] = [];
  for (const { host } of members) {
    host.changeMembers = ({ data }) => JSON.parse(Buffer.from(data).toString());
    host.leftJoint = () => seen.push('left');
  }
  const change = (to: object, { driver } = members[0]) => {
    const result = driver.raft.proposeConfiguration(Buffer.from(JSON.stringify(to)));
    driver.flush();
    return result;
  };
  expect(change(joint)).toBe('ok');
  const configurations = () => members.map(({ driver }) => driver.raft.status().configuration);
  return { members, seen, change, configurations };
}

it('leaves a joint configuration that has autoLeave, once, also under a new leader', () => {
  const { members, seen, configurations } = jointCluster();
  members[0].driver.raft.transferLeader(2);
  members[0].driver.flush();
  members[1].tick(50);
  expect(configurations()).toEqual([LEFT, LEFT, LEFT]);
  expect(seen).toHaveLength(3);
});

it('stays in a joint configuration without autoLeave', () => {
  const joint = { ...JOINT, autoLeave: false };
  const { members, configurations } = jointCluster(joint);
  members[0].tick(50);
  expect(configurations()).toEqual([joint, joint, joint]);
});

it.each([
  [3, 0],
  [50, 3],
])('lets a program leave by itself after %i ticks', (ticks, leftByDriver) => {
  const { members, seen, change, configurations } = jointCluster();
  members[0].tick(ticks);
  expect(change(LEFT)).toBe('ok');
  members[0].tick(50);
  expect(configurations()).toEqual([LEFT, LEFT, LEFT]);
  expect(seen).toHaveLength(leftByDriver);
});

it('reports the open change for which a second one is refused', () => {
  const { members, change } = jointCluster();
  const { raft } = members[0].driver;
  expect(raft.status().pendingConfigurationIndex).toBe(0);
  members[1].stalled = [];
  expect([change(LEFT), change(LEFT)]).toEqual(['ok', 'overloaded']);
  expect(raft.status().pendingConfigurationIndex).toBe(raft.lastIndex);
  members[1].resume();
  expect(raft.status().pendingConfigurationIndex).toBe(0);
});
