import { encodeSetOption } from '@lockstep/state-machine';
import { afterEach, describe, expect, it } from 'vitest';
import { type OpenServer, openServer } from './open-server.ts';
import { RawClient } from './raw-client.ts';

/**
 * The fence check: whoever comes with an older token than one that was seen is refused. These tests
 * stand for the mechanism: without the check each of them fails.
 */
describe('the fence check', () => {
  let server: OpenServer | undefined;
  let client: RawClient | undefined;
  const call = (...words: string[]) => client!.call(...words);

  const open = async (level?: number) => {
    server = await openServer({}, undefined, level);
    client = await RawClient.open(server.port);
  };

  afterEach(async () => {
    client?.close();
    await server?.close();
  });

  it('refuses an old token at GUARD HIGH, once a higher one was seen', async () => {
    await open();
    for (let revision = 0; revision < 7; revision++) await call('INCR', 'n');
    expect(await call('GUARD', 'HIGH', 'disk', '7', 'SET', 'file', 'by seven')).toBe('+OK\r\n');
    expect(await call('GUARD', 'HIGH', 'disk', '5', 'SET', 'file', 'by five')).toBe(
      "-FENCED Stale token 5 for 'disk', highest is 7\r\n",
    );
    expect(await call('GET', 'file')).toBe('$8\r\nby seven\r\n');
    expect(await call('GUARD', 'HIGH', 'disk', '7', 'SET', 'file', 'again')).toBe('+OK\r\n');
  });

  it('refuses a token that was never issued, and still takes the holder', async () => {
    await open();
    const token = Number((await call('LOCK', 'ACQUIRE', 'l', 'A', 'PX', '9000')).slice(1));
    const refusal = /FENCED Token \d+ for '.' is above the cluster's revision/;
    expect(await call('GUARD', 'HIGH', 'r', `${token + 1}`, 'SET', 'k', 'v')).toMatch(refusal);
    expect(await call('SET', 'k', 'v', 'IFTOKEN', `${token + 1}`)).toMatch(refusal);
    const script = "return redis.call('SET', 'k', 'v', 'IFTOKEN', 1700000000000)";
    expect(await call('EVAL', script, '0')).toMatch(refusal);
    expect(await call('LOCK', 'FENCES', '0')).toBe('*2\r\n$1\r\n0\r\n*0\r\n');
    expect(await call('GUARD', 'HIGH', 'r', `${token}`, 'SET', 'k', 'v')).toBe('+OK\r\n');
    const fresh =
      "return redis.call('SET', 'k', 'v', 'IFTOKEN', redis.call('SET', 'm', 'A', 'FENCE'))";
    expect(await call('EVAL', fresh, '0')).toBe('+OK\r\n');
  });

  it.each([
    [10, undefined, /^\+OK/],
    [10, 'refuse', /^-FENCED/],
    [11, 'accept', /^\+OK/],
  ])(
    'at level %d with redis-future-tokens %s, a timestamp gets %s',
    async (level, value, reply) => {
      await open(level);
      if (value) server!.replica.submit(encodeSetOption('redis-future-tokens', value));
      expect(await call('SET', 'k', 'v', 'IFTOKEN', '1700000000000')).toMatch(reply);
    },
  );

  it('refuses at GUARD whoever held the lock before its present holder', async () => {
    await open();
    const held = async (owner: string) => {
      expect(await call('SET', 'lock', owner)).toBe('+OK\r\n');
      return `${server!.replica.state.revision}`;
    };
    const first = await held('ann');
    const second = await held('ben');
    expect(await call('GUARD', 'lock', first, 'SET', 'file', 'by ann')).toBe(
      `-FENCED Stale token ${first} for 'lock', current is ${second}\r\n`,
    );
    expect(await call('GET', 'file')).toBe('$-1\r\n');
    expect(await call('GUARD', 'lock', second, 'SET', 'file', 'by ben')).toBe('+OK\r\n');
  });
});
