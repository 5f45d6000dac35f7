import { fromByteString } from '@lockstep/model';
import { LocalCheckpoint } from '@lockstep/replica';
import { createStateMachine } from '@lockstep/state-machine';
import { describe, expect, it } from 'vitest';
import { redisExtension } from '../src/index.ts';
import { connected } from './connected.ts';
import { BOOTSTRAP, openServer } from './open-server.ts';
import { RawClient } from './raw-client.ts';

describe('a member reloaded from its checkpoint', () => {
  it('gives the same replies', async () => {
    const server = await openServer();
    const client = await RawClient.open(server.port);
    for (let i = 0; i < 300; i++) await client.call('SET', `key-${i}`, `${i}`, 'PX', '100000');
    for (let i = 0; i < 300; i += 3) await client.call('DEL', `key-${i}`);
    const members = Array.from({ length: 300 }, (_, i) => `member-${i}`);
    await client.call('SADD', 'set', ...members);
    await client.call('SREM', 'set', ...members.slice(0, 250).reverse());
    await client.call('SADD', 'set', ...members.slice(100, 200));
    await client.call('HSET', 'hash', 'z', '1', 'a', '2', 'm', '3');
    await client.call('HDEL', 'hash', 'a');
    await client.call('HSET', 'hash', 'a', '4');
    await client.call('HSET', 'large', ...members);
    await client.call('RPUSH', 'list', ...members);
    await client.call('LPUSH', 'list', 'head');
    await client.call('LREM', 'list', '1', 'member-20');
    await client.call('ZADD', 'zset', ...members.flatMap((name, i) => [`${i % 17}`, name]));
    await client.call('ZADD', 'small', '2', 'b', '1', 'c', '1', 'a');
    for (let i = 1; i <= 200; i++) await client.call('XADD', 'events', `${i}`, 'n', `${i}`);
    await client.call('XDEL', 'events', '200', '7');
    await client.call('XADD', 'few', '9-1', 'a', 'b', 'c', 'd');
    await client.call('XADD', 'none', 'MAXLEN', '0', '5-5', 'a', 'b');
    await client.call('SET', 'at', 'x', 'PXAT', '1900000000123');
    await client.call('SCRIPT', 'LOAD', 'return 1');
    const code = "#!lua name=lib\nredis.register_function('f', function() return 'kept' end)";
    await client.call('FUNCTION', 'LOAD', code);
    await client.call('LOCK', 'ACQUIRE', 'lock', 'me', 'PX', '50000', 'META', 'note');
    for (const owner of ['ann', 'bob']) {
      await client.call('LOCK', 'ACQUIRE', 'shared', owner, 'PX', '50000', 'SHARED');
    }
    await client.call('LOCK', 'ACQUIRE', 'closed', 'me', 'PX', '50000');
    await client.call('LOCK', 'FORCE', 'closed', 'DELAY', '50000');
    await client.call('SELECT', '7');
    await client.call('SET', 'seven', '7');
    const questions = [
      ['SELECT', '0'],
      ['SCAN', '0', 'COUNT', '50'],
      ['KEYS', '*'],
      ['SMEMBERS', 'set'],
      ['SSCAN', 'set', '0', 'COUNT', '20'],
      ['HGETALL', 'hash'],
      ['HGETALL', 'large'],
      ['LRANGE', 'list', '0', '-1'],
      ['LPOS', 'list', 'member-100'],
      ['ZRANGE', 'zset', '0', '-1', 'WITHSCORES'],
      ['ZRANGE', 'small', '0', '-1', 'WITHSCORES'],
      ['XRANGE', 'events', '-', '+'],
      ['XINFO', 'STREAM', 'events'],
      ['XINFO', 'STREAM', 'few'],
      ['XINFO', 'STREAM', 'none'],
      ['PEXPIRETIME', 'at'],
      ['LOCK', 'INFO', 'lock'],
      ['FENCE', 'lock'],
      ['LOCK', 'INFO', 'shared'],
      ['FENCE', 'shared', 'bob'],
      ['LOCK', 'INFO', 'closed'],
      ['SET', 'closed', 'you', 'NX'],
      ['EVALSHA', 'e0e1f9fabfc9d4800c877a703b823ac0578ff8db', '0'],
      ['FCALL', 'f', '0'],
      ['FUNCTION', 'LIST'],
      ['SELECT', '7'],
      ['GET', 'seven'],
      ['DBSIZE'],
    ];
    const before: string[] = [];
    for (const words of questions) before.push(await client.call(...words));
    const reloaded = createStateMachine({
      extensions: [redisExtension],
      image: new LocalCheckpoint(),
      bootstrap: BOOTSTRAP,
    });
    for (const { key, value } of server.checkpoint.records())
      reloaded.load(fromByteString(key), value);
    reloaded.loaded();
    expect(reloaded.stateHash()).toBe(server.replica.state.stateHash());
    expect(reloaded.liveBytes).toBe(server.replica.state.liveBytes);
    expect(reloaded.memoryBytes).toBe(server.replica.state.memoryBytes);
    const second = await openServer({}, reloaded);
    const again = await RawClient.open(second.port);
    const after: string[] = [];
    for (const words of questions) after.push(await again.call(...words));
    expect(after).toEqual(before);
    client.close();
    again.close();
    await Promise.all([server.close(), second.close()]);
  });

  it('counts whoever shares a lock against the quota', async () => {
    const { server, client } = await connected();
    const { state } = server.replica;
    const before = state.liveBytes;
    for (const letter of 'abc') {
      await client.call('LOCK', 'ACQUIRE', 'l', letter.repeat(5000), 'PX', '50000', 'SHARED');
    }
    // Once in what GET shows, once in the list with each one's time.
    expect(state.liveBytes - before).toBeGreaterThan(30_000);
    await client.call('DEL', 'l');
    expect(state.liveBytes).toBe(before);
  });
});
