import { afterEach, expect, it } from 'vitest';
import { PubSub } from '../src/local/pubsub.ts';
import {
  MemberSubscriptions,
  subscriberGraceMs,
  subscriptionsOf,
} from '../src/state/subscription-table.ts';
import { type OpenServer, openServer } from './open-server.ts';
import { RawClient } from './raw-client.ts';

let server: OpenServer;
const clients: RawClient[] = [];

async function connect(): Promise<RawClient> {
  clients.push(await RawClient.open(server.port));
  return clients.at(-1)!;
}

afterEach(() => {
  for (const client of clients.splice(0)) client.close();
  return server?.close();
});

const announced = (name: string) =>
  subscriptionsOf(server.replica.state).get(1)?.counts.channel.get(name);

it('a pipeline of subscriptions shares commits, takes no revision, and is confirmed in order', async () => {
  server = await openServer();
  const client = await connect();
  const { appliedIndex, revision } = server.replica.state;
  const names = Array.from({ length: 1500 }, (_, i) => `c${i}`);
  client.write(names.map((name) => `SUBSCRIBE ${name}\r\n`).join(''));
  for (const name of names) {
    expect(await client.next()).toContain(`\n${name}\r`);
    expect(announced(name)).toBe(1);
  }
  expect(server.replica.state.appliedIndex - appliedIndex).toBeLessThan(20);
  expect(server.replica.state.revision).toBe(revision);
});

it('a member out of contact closes its subscribers before the others forget them', async () => {
  const bootstrap = { electionTimeoutMs: 1000 };
  server = await openServer({}, undefined, 3, 3, bootstrap);
  const client = await connect();
  await client.call('SUBSCRIBE', 'ch');
  server.replica.setContact(false);
  server.clock.advance(subscriberGraceMs(server.replica.state) - 200);
  expect(await client.call('PING')).toContain('pong');
  server.clock.advance(400);
  await client.whenClosed();
});

it('counts the names that other members have announced, each once', () => {
  const announced = new Map([2, 3].map((member) => [member, new MemberSubscriptions()]));
  announced.get(2)!.counts.channel.set('both', 1);
  announced.get(3)!.counts.channel.set('both', 2);
  announced.get(3)!.counts.channel.set('there', 1);
  const pubsub = new PubSub(1, () => announced);
  const subscriber = {
    mode: 'standalone',
    db: 0,
    deliver() {},
    mayRead: () => true,
    destroy() {},
  } as const;
  for (const name of ['here', 'both']) pubsub.subscribe('channel', name, subscriber);
  expect([pubsub.nameCount('channel'), pubsub.nameCount('pattern')]).toEqual([3, 0]);
});
