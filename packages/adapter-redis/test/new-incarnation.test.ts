import { expect, it, onTestFinished } from 'vitest';
import { connected } from './connected.ts';
import { RawClient } from './raw-client.ts';

it('a new incarnation closes a cache whose invalidations went to a closed subscriber', async () => {
  const { server, client: plain } = await connected();
  const [subscriber, cache] = await Promise.all([1, 2].map(() => RawClient.open(server.port)));
  onTestFinished(() => cache.close());
  const id = (await subscriber.call('CLIENT', 'ID')).slice(1, -2);
  await subscriber.call('SUBSCRIBE', '__redis__:invalidate');
  expect(await cache.call('CLIENT', 'TRACKING', 'ON', 'REDIRECT', id)).toBe('+OK\r\n');

  Object.defineProperty(server.replica, 'incarnation', { value: 2 });
  server.replica.setContact(false);
  const left = await plain.call('CLIENT', 'LIST');
  expect(left.match(/\bcmd=\S+/g)).toEqual(['cmd=client|list']);
});
