import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Cluster, type Member } from '../support/cluster.ts';
import { Redis, RedisError } from '../support/redis.ts';
import { rounds } from '../support/rounds.ts';
import { TOOLS } from '../support/tools.ts';
import { pass, until } from '../support/until.ts';

const PYTHON = join(TOOLS, 'redis-py', 'bin', 'python');
const RACE = fileURLToPath(new URL('../interop/redis/portalocker_race.py', import.meta.url));

let cluster: Cluster;
let leader: Member;
let follower: Member;
const clients: Redis[] = [];

async function connect(member: Member): Promise<Redis> {
  const client = await Redis.open(member.ports.redis);
  clients.push(client);
  await client.call('PING');
  return client;
}

const say = (client: Redis, line: string) => client.call(...line.split(' '));

beforeAll(async () => {
  cluster = await Cluster.start();
  leader = await cluster.leader();
  follower = await cluster.follower();
  // The cluster has reached feature level 3 when every member knows this command.
  for (const member of cluster.members) {
    const client = await connect(member);
    await until(async () => !((await say(client, 'LOCK FENCES 0')) instanceof RedisError), 60_000);
  }
});

afterAll(async () => {
  for (const client of clients) client.close();
  await cluster?.stop();
});

describe('a request that a paused follower reads late', () => {
  /** Sends `request` to the paused follower and gives up; `meanwhile` runs before it resumes. */
  async function abandon(request: string, meanwhile: () => Promise<void>): Promise<void> {
    const [late, witness] = [await connect(follower), await connect(follower)];
    follower.signal('SIGSTOP');
    try {
      say(late, request).catch(() => undefined);
      late.close();
      await meanwhile();
    } finally {
      follower.signal('SIGCONT');
    }
    // Commands of a member apply in order: the request, the end of its connection, then these.
    for (const _ of [1, 2, 3]) await say(witness, 'LOCK CANCEL witness nobody');
  }

  it('leaves the confirmed time', async () => {
    const live = await connect(leader);
    await abandon('LOCK ACQUIRE timed A PX 3000', async () => {
      expect(await say(live, 'LOCK ACQUIRE timed A PX 3000')).toBeTypeOf('number');
      expect(await say(live, 'LOCK EXTEND timed A PX 60000')).toBe(1);
    });
    expect(await say(live, 'PTTL timed')).toBeGreaterThan(3000);
  });

  it('leaves a SESSION lock with the live connection, and no longer', async () => {
    const [live, other] = [await connect(leader), await connect(leader)];
    await abandon('LOCK ACQUIRE session A SESSION', async () => {
      expect(await say(live, 'LOCK ACQUIRE session A SESSION')).toBeTypeOf('number');
    });
    expect(await say(other, 'LOCK ACQUIRE session B PX 1000')).toBeNull();
    live.close();
    expect(await say(other, 'LOCK ACQUIRE session B PX 1000 BLOCK 5000')).toBeTypeOf('number');
  });

  it('leaves a waiter its place', async () => {
    const [holder, live] = [await connect(leader), await connect(leader)];
    await say(holder, 'LOCK ACQUIRE queued A PX 60000');
    const request = 'LOCK ACQUIRE queued B PX 60000 BLOCK 0';
    let token: Promise<unknown> | undefined;
    await abandon(request, async () => {
      token = say(live, request);
      await until(async () => String(await say(holder, 'LOCK QUEUE queued')) !== '', 10_000);
    });
    await say(holder, 'LOCK RELEASE queued A');
    expect(await token).toBeTypeOf('number');
  });

  it('does not release the next grant of the same owner after a long pause', async () => {
    const live = await connect(leader);
    await say(live, 'LOCK ACQUIRE again A PX 60000');
    await abandon('LOCK RELEASE again A', async () => {
      await pass(400);
      expect(await say(live, 'LOCK RELEASE again A')).toBe(1);
      expect(await say(live, 'LOCK ACQUIRE again A PX 60000')).toBeTypeOf('number');
    });
    expect(await say(live, 'GET again')).toBe('A');
  });
});

describe('a confirmed subscription', () => {
  it.each([
    ['SUBSCRIBE news', 'PUBSUB NUMSUB news', ['news', 1], ['news', 0]],
    ['SUBSCRIBE news', 'PUBSUB CHANNELS n*', ['news'], []],
    ['SUBSCRIBE news', 'PUBLISH news x', 1, 0],
    ['SUBSCRIBE news', "EVAL return(redis.call('publish','news','x')) 0", 1, 0],
    ['PSUBSCRIBE n*', 'PUBSUB NUMPAT', 1, 0],
    ['PSUBSCRIBE n*', 'PUBLISH news x', 1, 0],
    ['PSUBSCRIBE n*', "EVAL return(redis.call('publish','news','x')) 0", 1, 0],
    ['SSUBSCRIBE news', 'PUBSUB SHARDNUMSUB news', ['news', 1], ['news', 0]],
    ['SSUBSCRIBE news', 'PUBSUB SHARDCHANNELS', ['news'], []],
    ['SSUBSCRIBE news', 'SPUBLISH news x', 1, 0],
  ])('by %s shows at once in %s at another member', async (request, question, counted, after) => {
    const [subscriber, asker] = [await connect(leader), await connect(follower)];
    await say(subscriber, request);
    const message = /publish/i.test(question) ? subscriber.next() : undefined;
    expect(await say(asker, question)).toEqual(counted);
    if (message !== undefined) expect(await message).toContain('x');
    await say(subscriber, request.replace('SUB', 'UNSUB'));
    expect(await say(asker, question)).toEqual(after);
  });

  it('counts when it is made, and when it is counted, inside MULTI', async () => {
    const [subscriber, asker] = [await connect(leader), await connect(follower)];
    await subscriber.pipeline([['MULTI'], ['SUBSCRIBE', 'multi'], ['EXEC']])[2];
    const replies = asker.pipeline([['MULTI'], ['PUBSUB', 'NUMSUB', 'multi'], ['EXEC']]);
    expect(await replies[2]).toEqual([['multi', 1]]);
  });

  it('is listed and killed through another member', async () => {
    const [subscriber, admin] = [await connect(leader), await connect(follower)];
    await say(subscriber, 'CLIENT SETNAME stuck-holder');
    const id = await say(subscriber, 'CLIENT ID');
    await say(subscriber, 'SUBSCRIBE stuck');
    const line = new RegExp(`^id=${id} .* name=stuck-holder `, 'm');
    expect(await say(admin, 'CLIENT LIST')).toMatch(line);
    expect(await say(admin, 'CLIENT LIST TYPE pubsub')).toMatch(line);
    expect(await say(admin, 'CLIENT LIST TYPE normal')).not.toMatch(line);
    expect(await say(admin, `CLIENT KILL ID ${id}`)).toBe(1);
    await until(async () => subscriber.closed, 10_000);
  });

  it.runIf(existsSync(PYTHON) || process.env.CI !== undefined)(
    "keeps portalocker's RedisLock to one holder",
    async () => {
      const count = rounds(5, 100);
      const args = [RACE, count, ...cluster.members.map(({ ports }) => ports.redis)].map(String);
      const { stdout } = await promisify(execFile)(PYTHON, args);
      expect(stdout).toBe(`0 overlaps, ${count} completed\n`);
    },
  );

  it('counts for some seconds after its member has died, and then no more', async () => {
    const [subscriber, asker] = [await connect(follower), await connect(leader)];
    await say(subscriber, 'SUBSCRIBE dead');
    await follower.stop();
    expect(await say(asker, 'PUBSUB NUMSUB dead')).toEqual(['dead', 1]);
    await until(async () => String(await say(asker, 'PUBSUB NUMSUB dead')) === 'dead,0', 60_000);
  });
});
