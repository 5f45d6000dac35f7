import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { type OpenDoor, openDoor } from './open-door.ts';
import { RawClient } from './raw-client.ts';

describe('LOCK HISTORY when its room is used up', () => {
  let door: OpenDoor;
  let client: RawClient;
  beforeEach(async () => {
    door = await openDoor({});
    client = await RawClient.open(door.port);
  });
  afterEach(async () => {
    client.close();
    await door.close();
  });

  const history = async (name: string): Promise<string> =>
    (await client.call('LOCK', 'HISTORY', name)).match(/acquire|release|by-\d+/g)?.join(' ') ?? '';

  it('forgets the oldest locks, and nothing of theirs shows in newer ones', async () => {
    const script = `for i = ARGV[1] + 0, ARGV[1] + 49 do
      redis.call('SET', ARGV[2] .. i, 'by-' .. i .. ARGV[2], 'PX', 600000)
      if i % 2 == 1 then redis.call('DEL', ARGV[2] .. i) end
    end`;
    const long = 'x'.repeat(1000);
    for (let first = 0; first < 4000; first += 50) {
      expect(await client.call('EVAL', script, '0', `${first}`, long)).toBe('$-1\r\n');
    }
    expect(await history(`${long}0`)).toBe('');
    for (let i = 3900; i < 4000; i += 2) {
      expect(await history(`${long}${i}`)).toBe(`acquire by-${i}`);
      expect(await history(`${long}${i + 1}`)).toBe(`release by-${i + 1} acquire by-${i + 1}`);
    }
  });

  it('keeps the last 32 events of one lock', async () => {
    for (let i = 1; i <= 40; i++) await client.call('SET', 'lock', `by-${i}`, 'PX', '600000');
    const last = Array.from({ length: 32 }, (_, back) => `acquire by-${40 - back}`);
    expect(await history('lock')).toBe(last.join(' '));
  });
});
