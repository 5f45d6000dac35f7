// Redis orders commands across connections. If a command has reached the server before another
// client's request is answered, it takes effect before whatever that answer causes.
//
// In each round, a client sends a pipeline and does not wait. A second client makes a read, and
// then acts. The member is a follower, where a read is much faster than a commit.
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../support/cluster.ts';
import { encode, RawClient } from '../support/redis.ts';
import { rounds } from '../support/rounds.ts';

const ROUNDS = rounds(2, 30);

let cluster: Cluster;
let port: number;

beforeAll(async () => {
  cluster = await Cluster.start(3);
  port = (await cluster.follower()).ports.redis;
});
afterAll(() => cluster.stop());

async function open(protocol = 3): Promise<RawClient> {
  const client = await RawClient.open(port);
  onTestFinished(() => client.close());
  await client.call('HELLO', `${protocol}`);
  return client;
}

const send = (client: RawClient, ...lines: string[]): void =>
  client.write(Buffer.concat(lines.map((line) => encode(line.split(' ')))));

/** Sends ECHO, and returns all that arrives before its reply. */
async function drain(client: RawClient): Promise<string[]> {
  const received: string[] = [];
  client.send('ECHO', 'drained');
  for (;;) {
    const reply = await client.next();
    if (reply.includes('drained') || client.closed) return received;
    received.push(
      reply
        .replaceAll(/[$*>]\d+\r\n/g, '')
        .replaceAll('\r\n', ' ')
        .trim(),
    );
  }
}

let names = 0;

/** Runs the rounds, each with new connections and a new name. */
async function each(
  before: readonly string[],
  lines: (name: string) => string[],
  check: (first: RawClient, second: RawClient, name: string, id: string) => Promise<void>,
): Promise<void> {
  for (let round = 0; round < ROUNDS; round++) {
    const [first, second, name] = [await open(), await open(), `name${names++}`];
    const id = (await first.call('CLIENT', 'ID')).slice(1, -2);
    send(first, ...before, ...lines(name));
    await second.call('GET', name);
    await check(first, second, name, id);
  }
}

const churn = (start: string) =>
  [1, 2, 3, 4].flatMap((n) => [`${start}SUBSCRIBE old${n}`, `${start}UNSUBSCRIBE old${n}`]);

describe.each([
  ['nothing', []],
  ['other subscriptions', [...churn(''), ...churn('P'), ...churn('S')]],
  ['writes', ['INCR counter', 'INCR counter']],
  ['a read', ['GET counter']],
  ['subscriptions and a transaction', [...churn(''), 'MULTI', 'INCR counter', 'EXEC']],
])('behind %s', (_, before) => {
  it.each([
    ['SUBSCRIBE', 'PUBLISH'],
    ['PSUBSCRIBE', 'PUBLISH'],
    ['SSUBSCRIBE', 'SPUBLISH'],
  ])('%s gets the next message', (subscribe, publish) =>
    each(
      before,
      (name) => [`${subscribe} other`, `${subscribe} ${name}`],
      async (first, second, name) => {
        expect(await second.call(publish, name, 'news')).toBe(':1\r\n');
        expect((await drain(first)).at(-1)).toContain(`${name} news`);
      },
    ),
  );

  it('UNSUBSCRIBE misses the next message', () =>
    each(
      before,
      (name) => [`SUBSCRIBE ${name}`, `UNSUBSCRIBE ${name}`],
      async (first, second, name) => {
        expect(await second.call('PUBLISH', name, 'news')).toBe(':0\r\n');
        expect((await drain(first)).at(-1)).toBe(`unsubscribe ${name} :0`);
      },
    ));

  it('CLIENT TRACKING reports the next change', () =>
    each(
      before,
      (name) => [`CLIENT TRACKING ON BCAST PREFIX ${name}`],
      async (first, second, name) => {
        await second.call('SET', name, 'new');
        expect((await drain(first)).at(-1)).toBe(`invalidate ${name}`);
      },
    ));

  it('a tracked read sees the next change, or is invalidated by it', () =>
    each(
      ['CLIENT TRACKING ON', ...before],
      (name) => [`GET ${name}`],
      async (first, second, name) => {
        await second.call('SET', name, 'new');
        expect((await drain(first)).join()).toMatch(new RegExp(`(_,invalidate ${name}|,new)$`));
      },
    ));

  it('WATCH notices the next change', () =>
    each(
      before,
      (name) => [`WATCH ${name}`],
      async (first, second, name) => {
        await second.call('SET', name, 'new');
        send(first, 'MULTI', `SET ${name} lost`, 'EXEC');
        expect((await drain(first)).at(-1)).toBe('_');
      },
    ));

  it('BLPOP is served before the next BLPOP', () =>
    each(
      before,
      (name) => [`BLPOP ${name} 0`],
      async (first, second, name) => {
        send(second, `BLPOP ${name} 0`);
        await (await open()).call('RPUSH', name, 'job1', 'job2');
        expect((await drain(first)).at(-1)).toBe(`${name} job1`);
      },
    ));

  it('BLPOP is ended by the next CLIENT UNBLOCK', () =>
    each(
      before,
      (name) => [`BLPOP ${name} 0`],
      async (first, second, _name, id) => {
        expect(await second.call('CLIENT', 'UNBLOCK', id)).toBe(':1\r\n');
        expect((await drain(first)).at(-1)).toBe('_');
      },
    ));
});

it('a subscription does not get what its own connection published before it', async () => {
  const client = await open();
  send(client, 'PUBLISH own early', 'SUBSCRIBE own', 'PUBLISH own late', 'UNSUBSCRIBE own');
  expect(await drain(client)).toEqual([
    ':0',
    'subscribe own :1',
    ':1',
    'message own late',
    'unsubscribe own :0',
  ]);
});

it('a message never follows the reply that ends its subscription', async () => {
  const [listener, publisher] = [await open(2), await open()];
  let messages = 0;
  for (let round = 0; round < 10 * ROUNDS; round++) {
    // The first reply waits for a commit, and the message is committed before it.
    send(publisher, 'PUBLISH brief news');
    send(listener, 'SUBSCRIBE brief');
    await publisher.next();
    send(listener, 'UNSUBSCRIBE brief');
    const received = await drain(listener);
    expect([received[0], received.at(-1)]).toEqual(['subscribe brief :1', 'unsubscribe brief :0']);
    messages += received.length - 2;
  }
  expect(messages).toBeGreaterThan(0);
});
