import { afterAll, beforeAll, expect, it } from 'vitest';
import { Cluster, type Member } from '../support/cluster.ts';
import { Redis, type Reply } from '../support/redis.ts';
import { isLong, rounds } from '../support/rounds.ts';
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

it.runIf(isLong)(
  'waiters at a killed leader lose their places, and may ask again at another member',
  async () => {
    const doomed = await cluster.leader();
    const home = cluster.members.find((member) => member !== doomed)!;
    const control = await Redis.open(home.ports.redis);
    clients.push(control);
    const replies = new Map<string, Promise<Reply>>();
    const wait = async (owner: string, member: Member): Promise<void> => {
      const client = await Redis.open(member.ports.redis);
      clients.push(client);
      replies.set(owner, client.call('LOCK', 'ACQUIRE', KEY, owner, ...LOCK, 'BLOCK', 0));
      await until(async () => (await queue(control)).includes(owner), 60_000);
    };
    const holding = await Redis.open(doomed.ports.redis);
    const first = await holding.call('LOCK', 'ACQUIRE', KEY, 'first', ...LOCK);
    expect(first).toBeTypeOf('number');
    for (const i of [1, 2, 3]) {
      await wait(`cut-off${i}`, doomed);
      await wait(`staying${i}`, home);
    }

    await doomed.stop('SIGKILL');
    for (const i of [1, 2, 3]) {
      await expect(replies.get(`cut-off${i}`)).rejects.toThrow('connection closed');
    }
    // One comes back at once, one late, and one never: that holds nobody up.
    await until(
      async () => typeof (await control.call('LOCK', 'CANCEL', KEY, 'cut-off3')) === 'number',
      60_000,
    );
    await wait('cut-off3', home);
    const order = ['staying1', 'staying2', 'staying3', 'cut-off3'];
    await expect.poll(() => queue(control), { timeout: 60_000 }).toEqual(order);
    await wait('cut-off1', home);

    let holder = { owner: 'first', token: Number(first) };
    for (const owner of [...order, 'cut-off1']) {
      expect(await control.call('FENCE', KEY, holder.owner)).toBe(holder.token);
      await release(home, holder.owner, holder.token);
      expect(await control.call('GET', KEY)).toBe(owner);
      const token = Number(await replies.get(owner));
      expect(token).toBeGreaterThan(holder.token);
      holder = { owner, token };
    }
    await release(home, holder.owner, holder.token);
    expect(await control.call('FENCE', KEY)).toBeNull();
  },
);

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
