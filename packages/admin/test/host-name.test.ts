import { type IncomingMessage, request } from 'node:http';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { isTrusted } from '../src/guard.ts';
import { type OpenAdmin, openAdmin } from './open-admin.ts';

describe('who may ask the admin port', () => {
  let opened: OpenAdmin;
  beforeEach(async () => {
    opened = await openAdmin({ names: ['n1.example'] });
  });
  afterEach(() => opened.close());

  const statusOf = (path: string, host: string): Promise<number> =>
    new Promise((resolve, reject) => {
      const where = { host: '127.0.0.1', port: opened.admin.port, path, headers: { host } };
      const asked = request(where, (response) => resolve(response.resume().statusCode ?? 0));
      asked.on('error', reject).end();
    });

  it.each(['127.0.0.1:7070', '[::1]:7070', 'localhost:7070', 'N1.example'])(
    'a request for %s is for this member',
    async (host) => {
      expect(await statusOf('/status', host)).toBe(200);
    },
  );

  it('serves only probes to a web page whose name resolves to this host', async () => {
    for (const path of ['/status', '/locks', '/snapshot', '/members']) {
      expect(await statusOf(path, 'evil.example:7070'), path).toBe(421);
    }
    expect(await statusOf('/health', 'lockstep.default.svc:7070')).toBe(200);
    expect(await statusOf('/metrics', 'lockstep.default.svc:7070')).toBe(200);
  });

  it.each([
    [{ remoteAddress: '127.0.0.1' }, true],
    [{ remoteAddress: '::ffff:127.0.0.1' }, true],
    [{ remoteAddress: '10.0.0.1' }, false],
    [{ remoteAddress: '10.0.0.1', authorized: false }, false],
    [{ remoteAddress: '10.0.0.1', authorized: true }, true],
    [{}, false],
  ])('%j may see everything and change it: %s', (socket, trusted) => {
    expect(isTrusted({ socket } as unknown as IncomingMessage)).toBe(trusted);
  });
});
