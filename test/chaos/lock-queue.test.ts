// @module-tag release

import { afterAll, beforeAll, expect, it } from 'vitest';
import { Cluster, type Member } from '../support/cluster.ts';
import { Redis, type Reply } from '../support/redis.ts';
import { rounds } from '../support/rounds.ts';
import { pass, until } from '../support/until.ts';

/** One lock, a long queue, and a leader that is killed again and again while it moves on. */

const WAITERS = rounds(300, 10_000);
const KILLS = rounds(1, 3);
const KEY = 'queue:lock';
/** Far longer than the whole test: nobody may lose the lock by time. */
const LOCK = ['PX', 3_600_000] as const;

let cluster: Cluster;
let leader: Member;
const clients: Redis[] = [];

beforeAll(async () => {
  cluster = await Cluster.start();
  leader = await cluster.leader();
});
afterAll(async () => {
  for (const client of clients) client.close();
  await cluster?.stop();
});

it(`${WAITERS} waiters get a lock one by one in their order, while the leader is killed ${KILLS} ×`, async () => {
  const homes = cluster.members.filter((member) => member !== leader);
  const [home] = homes as [Member];
  const control = await Redis.open(home.ports.redis);
  clients.push(control);
  const first = await control.call('LOCK', 'ACQUIRE', KEY, 'first', ...LOCK);
  expect(first).toBeTypeOf('number');

  const granted: { owner: string; token: number }[] = [];
  let wake = (): void => undefined;
  for (let i = 0; i < WAITERS; i++) {
    const client = await Redis.open(homes[i % homes.length]!.ports.redis);
    clients.push(client);
    const owner = `w${i}`;
    const acquired = client.call('LOCK', 'ACQUIRE', KEY, owner, ...LOCK, 'BLOCK', 0);
    acquired.then(
      (token) => {
        granted.push({ owner, token: Number(token) });
        wake();
      },
      () => undefined,
    );
  }
  await until(async () => (await queue(control)).length === WAITERS, 120_000);
  const order = await queue(control);

  let killing: Promise<void> = Promise.resolve();
  let holder = { owner: 'first', token: Number(first) };
  for (let n = 0; n < WAITERS; n++) {
    if (n > 0 && n % Math.floor(WAITERS / (KILLS + 1)) === 0 && n / WAITERS < 0.9) {
      await killing;
      killing = killLeader();
    }
    const next = new Promise<void>((resolve) => {
      wake = resolve;
    });
    await release(home, holder.owner, holder.token);
    await next;
    // Whoever is woken gives the lock back only now: a second one would be seen here.
    expect(granted.length).toBe(n + 1);
    const now = granted[n]!;
    expect(now.owner).toBe(order[n]);
    expect(now.token).toBeGreaterThan(holder.token);
    holder = now;
  }
  await killing;
  await release(home, holder.owner, holder.token);
  expect(new Set(granted.map(({ owner }) => owner)).size).toBe(WAITERS);
}, 900_000);

it('waiters at a killed leader keep their places when they ask again at another member', async () => {
  const doomed = await cluster.leader();
  const home = cluster.members.find((member) => member !== doomed)!;
  const open = async (member: Member): Promise<Redis> => {
    clients.push(await Redis.open(member.ports.redis));
    return clients.at(-1)!;
  };
  const control = await open(home);
  const replies = new Map<string, Promise<Reply>>();
  const wait = (owner: string, client: Redis): void => {
    const reply = client.call('LOCK', 'ACQUIRE', KEY, owner, ...LOCK, 'BLOCK', 0);
    reply.catch(() => undefined);
    replies.set(owner, reply);
  };
  const first = await (await open(doomed)).call('LOCK', 'ACQUIRE', KEY, 'first', ...LOCK);
  expect(first).toBeTypeOf('number');
  const came = ['back1', 'staying1', 'late', 'back2', 'never', 'staying2'];
  for (const owner of came) {
    wait(owner, await open(owner.startsWith('staying') ? home : doomed));
    await until(async () => (await queue(control)).includes(owner), 60_000);
  }

  const spare = { back2: await open(home), back1: await open(home) };
  await doomed.stop('SIGKILL');
  for (const [owner, client] of Object.entries(spare)) {
    await expect(replies.get(owner)).rejects.toThrow('connection closed');
    wait(owner, client);
  }
  // Those who do not come back in time hold nobody up.
  const order = ['back1', 'staying1', 'back2', 'staying2'];
  await expect.poll(() => queue(control), { timeout: 60_000 }).toEqual(order);
  wait('late', await open(home));
  await until(async () => (await queue(control)).includes('late'), 60_000);

  let holder = { owner: 'first', token: Number(first) };
  for (const owner of [...order, 'late']) {
    expect(await control.call('FENCE', KEY, holder.owner)).toBe(holder.token);
    await release(home, holder.owner, holder.token);
    expect(await control.call('GET', KEY)).toBe(owner);
    const token = Number(await replies.get(owner));
    expect(token).toBeGreaterThan(holder.token);
    holder = { owner, token };
  }
  await release(home, holder.owner, holder.token);
  expect(await control.call('FENCE', KEY)).toBeNull();
});

async function queue(client: Redis): Promise<string[]> {
  const entries = await client.call('LOCK', 'QUEUE', KEY);
  return Array.isArray(entries) ? entries.map((entry) => (entry as string[])[0]!) : [];
}

/** Its clients die with a member: the one that is killed has none, and leads again afterwards. */
async function killLeader(): Promise<void> {
  await leader.stop('SIGKILL');
  await pass(100);
  leader.start();
  await until(async () => {
    const present = await cluster.leader(60_000);
    if (present === leader) return true;
    // Refused while the one that is to lead has not caught up.
    const { members } = await ask(present, 'cluster/member/list', {});
    const found = members?.find(({ name }) => name === leader.name);
    await ask(present, 'maintenance/transfer-leadership', { targetID: found?.ID });
    return false;
  }, 120_000);
}

interface MemberList {
  readonly members?: readonly { readonly name: string; readonly ID: string }[];
}

async function ask(member: Member, method: string, body: object): Promise<MemberList> {
  const url = `http://127.0.0.1:${member.ports.etcd}/v3/${method}`;
  const signal = AbortSignal.timeout(10_000);
  const answer = await fetch(url, { method: 'POST', body: JSON.stringify(body), signal }).catch(
    () => undefined,
  );
  return answer?.ok ? ((await answer.json()) as MemberList) : {};
}

/** Asks until it is told: with its token a release counts once. */
async function release(member: Member, owner: string, token: number): Promise<void> {
  let client: Redis | undefined;
  await until(async () => {
    try {
      client =
        client === undefined || client.closed ? await Redis.open(member.ports.redis) : client;
      const reply = await client.call('LOCK', 'RELEASE', KEY, owner, 'TOKEN', token);
      return typeof reply === 'number';
    } catch {
      return false;
    }
  }, 60_000);
  client?.close();
}
