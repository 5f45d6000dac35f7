// Libraries resend what has no reply, so every request behind a lost command must get an error.
import { expect, it } from 'vitest';
import { connected } from './connected.ts';
import { encode, RawClient } from './raw-client.ts';

const NO_LEADER = '-CLUSTERDOWN No leader\r\n';
const UNKNOWN = expect.stringMatching(/^-ERR the command may or may not have been applied/);
const PATIENCE = { timeout: 60_000 };

const jobs = (count, bytes) =>
  Array.from({ length: count }, (_, n) => [
    ['SET', `payload:${n}`, 'x'.repeat(bytes)],
    ['RPUSH', 'jobs', n],
  ]).flat();

async function sendInOutage(commands) {
  const { server, client } = await connected();
  const id = (await client.call('CLIENT', 'ID')).slice(1, -2);
  const other = await RawClient.open(server.port);
  const { replica, clock } = server;
  replica.setContact(false);
  client.write(Buffer.concat(commands.map(encode)));
  await expect.poll(() => replica.status().pendingCommands, PATIENCE).toBeGreaterThan(0);
  const replies: string[] = [];
  client.onPush = (reply) => replies.push(reply);
  const whenClosed = async () => {
    const isClosed = () => clock.advance(10) ?? client.closed;
    await expect.poll(isClosed, { ...PATIENCE, interval: 20 }).toBe(true);
    replica.setContact(true);
    expect(await other.call('EXISTS', 'jobs')).toBe(':0\r\n');
    other.close();
    return replies;
  };
  return { replica, id, other, whenClosed };
}

it.each([
  ['large payloads', jobs(3, 1_200_000), 'NO_LEADER', NO_LEADER],
  ['a long pipeline', jobs(5000, 100), 'NO_LEADER', NO_LEADER],
  // A Cluster client would repeat a command that got CLUSTERDOWN, but not the one before it.
  ['an unknown outcome', jobs(5000, 100), 'UNKNOWN_OUTCOME', UNKNOWN],
  ['a large payload that waits', [['INCR', 'n'], ...jobs(2, 1_200_000)], 'NO_LEADER', NO_LEADER],
])('fails all that the client has sent after a timeout: %s', async (_, commands, code, error) => {
  const { replica, whenClosed } = await sendInOutage(commands);
  replica.failPending(code);
  expect(await whenClosed()).toEqual(commands.map(() => error));
});

it('fails all that it has read if it closes a connection with a write in flight', async () => {
  const commands = jobs(20, 10);
  const { replica, id, other, whenClosed } = await sendInOutage(commands);
  await other.call('CLIENT', 'KILL', 'ID', id);
  replica.failPending('NO_LEADER');
  expect(await whenClosed()).toEqual(commands.map(() => UNKNOWN));
});
