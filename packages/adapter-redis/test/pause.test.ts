import { expect, it } from 'vitest';
import { openDoor } from './open-door.ts';
import { RawClient } from './raw-client.ts';

it('holds reads too in a pause of everything', async () => {
  const door = await openDoor();
  const client = await RawClient.open(door.port);
  client.write('CLIENT PAUSE 5000\r\nINFO server\r\n');
  expect(await client.next()).toBe('+OK\r\n');
  door.clock.advance(5000);
  expect(await client.next()).toContain('uptime_in_seconds:5\r\n');
  client.close();
  await door.close();
});
