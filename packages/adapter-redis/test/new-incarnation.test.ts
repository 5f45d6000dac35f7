import { expect, it, onTestFinished } from 'vitest';
import { connected } from './connected.ts';
import { RawClient } from './raw-client.ts';

it.each(['SUBSCRIBE __redis__:invalidate', 'HELLO 3'])(
  'a new incarnation closes a cache, and the target of its invalidations after %s',
  async (command) => {
    const { server, client: plain } = await connected();
    const [target, cache] = await Promise.all([1, 2].map(() => RawClient.open(server.port)));
    onTestFinished(() => cache.close());
    const id = (await target.call('CLIENT', 'ID')).slice(1, -2);
    await target.call(...command.split(' '));
    expect(await cache.call('CLIENT', 'TRACKING', 'ON', 'REDIRECT', id)).toBe('+OK\r\n');

    Object.defineProperty(server.replica, 'incarnation', { value: 2 });
    server.replica.setContact(false);
    const left = await plain.call('CLIENT', 'LIST');
    expect(left.match(/\bcmd=\S+/g)).toEqual(['cmd=client|list']);
  },
);
