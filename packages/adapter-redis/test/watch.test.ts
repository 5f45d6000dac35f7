import { BinaryWriter, decodeCommand } from '@lockstep/model';
import { expect, it, vi } from 'vitest';
import { MEMBER } from '../src/acl/user-table.ts';
import { encodeWords } from '../src/procedures/encoding.ts';
import { redisExtension } from '../src/procedures/procedures.ts';
import { keyspaceOf } from '../src/state/keyspaces.ts';
import { connected } from './connected.ts';
import type { OpenServer } from './open-server.ts';

it('watches no more than fits into the entry of EXEC, which then does nothing', async () => {
  const { client } = await connected();
  const key = 'k'.repeat(1_000_000);
  for (let i = 0; i < 4; i++) expect(await client.call('WATCH', `${key}${i}`)).toBe('+OK\r\n');
  expect(await client.call('WATCH', `${key}4`)).toMatch(/^-ERR .* exceeds the limit/);
  await client.call('MULTI');
  await client.call('SET', 'unsafe', '1');
  expect(await client.call('EXEC')).toBe('*-1\r\n');
  expect(await client.call('EXISTS', 'unsafe')).toBe(':0\r\n');
});

it('holds nothing under the token of a closed lock, which is nobody’s', async () => {
  const { server, client } = await connected();
  await client.call('LOCK', 'ACQUIRE', 'l', 'ann', 'PX', '1000');
  await client.call('LOCK', 'FORCE', 'l', 'DELAY', '5000');
  const { token } = server.replica.state.lockNote(keyspaceOf(0), 'l')!;
  expect(await client.call('LOCK', 'WATCH', 'l', `${token}`)).toBe('+OK\r\n');
  await client.call('MULTI');
  await client.call('SET', 'unsafe', '1');
  expect(await client.call('EXEC')).toBe('*-1\r\n');
});

it.each([
  [1, 'watched', '*-1\r\n'],
  [1, 'other', '*1\r\n:1\r\n'],
  [2, 'watched', '*-1\r\n'],
  [2, 'other', '*1\r\n:1\r\n'],
])('catches up before EXEC at level %i: %s was set and deleted', async (level, key, reply) => {
  const { server, client } = await connected({}, undefined, level);
  await client.call('WATCH', 'watched');
  await client.call('MULTI');
  // In the log before EXEC comes, and applied after.
  server.replica.setContact(false);
  const origin = { principal: MEMBER, db: 0, client: undefined };
  server.replica.submit(encodeWords(new BinaryWriter(64), origin, ['SET', key, '1']));
  server.replica.submit(encodeWords(new BinaryWriter(64), origin, ['DEL', key]));
  client.write('INCR n\r\nEXEC\r\n');
  expect(await client.next()).toBe('+QUEUED\r\n');
  server.replica.setContact(true);
  expect(await client.next()).toBe(reply);
});

/** Commands of another member's client that get into the log just ahead of a procedure. */
function overtake({ replica }: OpenServer, procedure: string, db: number, commands: string): void {
  const { id } = redisExtension.procedures!.find(({ name }) => name === procedure)!;
  const submit = replica.submit.bind(replica);
  const origin = { principal: MEMBER, db, client: undefined };
  replica.submit = (command, waiter) => {
    for (const line of decodeCommand(command).procedure === id ? commands.split(', ') : []) {
      submit(encodeWords(new BinaryWriter(64), origin, line.split(' ')));
    }
    return submit(command, waiter);
  };
}

// An EXEC that counts to 2 stands behind the other's INCR, and so behind what came before that.
it.each([
  ['redis.transaction', 0, 'SET a 1, INCR n, DEL a', '*-1\r\n'],
  ['redis.transaction', 1, 'RPUSH b 1, FLUSHDB', '*-1\r\n'],
  ['redis.transaction', 0, "EVAL redis.call('set','a',1);redis.call('del','a') 0", '*-1\r\n'],
  ['redis.transaction', 0, 'SET b 1, INCR n, DEL b, DEL a', '*1\r\n:2\r\n'],
  ['redis.transaction', 0, 'SET present 2', '*-1\r\n'],
  ['redis.watch', 0, 'SET a 1, DEL a', '*-1\r\n'],
  ['redis.watch', 0, 'SET a 1', '*-1\r\n'],
])('EXEC whose %s is overtaken in database %i by %s', async (procedure, db, commands, reply) => {
  const { server, client } = await connected();
  const lines = 'SET present 1, SELECT 1, WATCH b, SELECT 0, WATCH a present, MULTI, INCR n';
  for (const line of lines.split(', ')) await client.call(...line.split(' '));
  overtake(server, procedure, db, commands);
  expect(await client.call('EXEC')).toBe(reply);
  await client.call('DEL', 'n');
  expect(server.replica.state.waiterCount(keyspaceOf(0), 'a')).toBe(0);
  expect(server.replica.state.waiterCount(keyspaceOf(1), 'b')).toBe(0);
});

it('runs an EXEC that watches too many absent keys to queue waiters for them', async () => {
  const { server, client } = await connected();
  await client.call('WATCH', ...Array.from({ length: 10_001 }, (_, i) => `${i}`));
  await client.call('MULTI');
  await client.call('INCR', 'n');
  const submit = vi.spyOn(server.replica, 'submit');
  expect(await client.call('EXEC')).toBe('*1\r\n:1\r\n');
  expect(submit.mock.calls.length).toBe(1);
});
