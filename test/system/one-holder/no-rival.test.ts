// @module-tag first

// A program whose keys nobody else changes, and which waits for its answers, is never refused as
// late, and none of its commands is dropped for another one's sake.
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { LOCK } from '../../../packages/adapter-etcd/src/wire/api.ts';
import { REQUEST_TIMEOUT_MS } from '../../../packages/model/src/late/time-limits.ts';
import type { Member } from '../../support/cluster.ts';
import { FaultyCluster } from '../../support/faulty-cluster.ts';
import { isLong } from '../../support/rounds.ts';
import { pass } from '../../support/until.ts';
import { drain, etcdAt, redisAt } from './callers.ts';

/** After this long without a quorum, a member disconnects the clients that Sentinel can move. */
const DISCONNECT_MS = 4000;
/** On both sides of each step in the model's late/time-limits.ts, up to the request timeout. */
const DURATIONS_MS = [100, 180, 350, 750, 1400, 2600, 3400, 4500, 6000];

let faulty: FaultyCluster;

beforeAll(async () => {
  faulty = await FaultyCluster.start();
});
afterEach(() => faulty.heal());
afterAll(() => faulty?.stop());

/** The program's member, and the members that freeze. */
const FAULTS = {
  'a frozen follower': (_, follower) => [follower, [follower]],
  'a frozen leader': (leader) => [leader, [leader]],
  'a lost leader': (leader, follower) => [follower, [leader]],
  'an outage': (leader) => [leader, faulty.others(leader)],
} satisfies Record<string, (leader: Member, follower: Member) => [Member, Member[]]>;

const SWEEP = Object.keys(FAULTS).flatMap((fault) =>
  DURATIONS_MS.map((ms) => [fault, ms] as const),
);

const ifMine = (key: string, call: string): string[] => [
  'EVAL',
  `return redis.call('get', KEYS[1]) == 'me' and redis.call(${call})`,
  '1',
  key,
];
const take = (key: string): string[] => ['SET', key, 'me', 'NX', 'EX', '600'];
const renew = (key: string): string[] => ifMine(key, "'expire', KEYS[1], 600");
const finish = (key: string): string[][] => [
  ['RPUSH', `${key} results`, 'done'],
  ifMine(key, "'del', KEYS[1]"),
];

it.for(isLong ? SWEEP : ([['a frozen follower', 4500]] as const))(
  'tasks finish their work through %s of %i ms',
  async ([fault, ms], { skip }) => {
    const { cluster } = faulty;
    for (const one of cluster.members) await drain(one);
    const [member, frozen] = FAULTS[fault](await cluster.leader(), await cluster.follower());
    const [shared, etcd] = [await redisAt(member), await etcdAt(member)];
    const name = `${fault} ${ms}`;
    const keys = [1, 2, 3].map((task) => `${name} ${task}`);
    // The scheduler lets only a few commands of an unmeasured kind into the log during a fault.
    const round = [take(name), renew(name), ...finish(name)];
    await Promise.all(shared.pipeline(Array(20).fill(round).flat()));
    await Promise.all(shared.pipeline(keys.map(take)));
    const { key } = await etcd.call(LOCK.lock, {
      name: Buffer.from(name),
      lease: await etcd.grant(600),
    });
    const send = (commands: string[][]) =>
      Promise.all(shared.pipeline(commands).map((reply) => reply.then(String, () => 'no reply')));

    for (const one of frozen) await faulty.inject('freeze', one);
    const startedMs = performance.now();
    const renewed = send(keys.map(renew));
    await pass(0.3 * ms);
    const sentMs = performance.now();
    const taken = send([take(name)]);
    const finished = Promise.all(keys.map((one) => send(finish(one))));
    const unlocked = etcd.call(LOCK.unlock, { key }, 60_000).then(() => 'unlocked', String);
    await pass(0.7 * ms);
    await faulty.heal();
    const thawedMs = frozen.includes(member) ? startedMs + ms : 0;
    await drain(member);
    const servedMs = performance.now();

    const replies = [await renewed, await taken, ...(await finished)].flat();
    expect(replies.filter((reply) => reply.includes('held up'))).toEqual([]);
    if (servedMs - Math.max(sentMs, thawedMs) > REQUEST_TIMEOUT_MS) skip('the machine has stalled');
    if (servedMs - Math.max(startedMs, thawedMs) < DISCONNECT_MS)
      expect(new Set(replies)).toEqual(new Set(['1', 'OK']));
    expect(await unlocked).toBe('unlocked');
    const redis = await redisAt(member);
    for (const [task, answers] of (await finished).entries()) {
      // Libraries resend a command that has no reply, but none that has got an error.
      const unanswered = finish(keys[task]).filter((_, at) => answers[at] === 'no reply');
      for (const words of unanswered) await redis.call(...words);
      expect(await redis.call('LLEN', `${keys[task]} results`)).toBe(1);
    }
    expect(await redis.call('EXISTS', ...keys)).toBe(0);
  },
);
