// @module-tag change

import { get, type IncomingMessage } from 'node:http';
import { networkInterfaces } from 'node:os';
import { describe, expect, it } from 'vitest';
import { needsTrust } from '../src/guard.ts';
import { openAdmin } from './open-admin.ts';

const asked = (method: string, remoteAddress: string, authorized = false): IncomingMessage =>
  ({ method, socket: { remoteAddress, authorized } }) as unknown as IncomingMessage;

describe('the admin port while clients must log in', () => {
  it.each([
    ['GET', '/snapshot', true],
    ['HEAD', '/snapshot', true],
    ['GET', '/locks', true],
    ['POST', '/members', true],
    ['POST', '/options', true],
    ['GET', '/members', false],
    ['GET', '/health', false],
    ['GET', '/status', false],
    ['GET', '/metrics', false],
  ])('%s %s from a remote client needs trust: %s', (method, path, needed) => {
    for (const address of ['10.0.0.9', '::ffff:10.0.0.9', 'fe80::1']) {
      expect(needsTrust(asked(method, address), path)).toBe(needed);
    }
    expect(needsTrust(asked(method, '10.0.0.9', true), path)).toBe(false);
    for (const address of ['127.0.0.1', '127.1.2.3', '::1', '::ffff:127.0.0.1']) {
      expect(needsTrust(asked(method, address), path)).toBe(false);
    }
  });

  // A machine's own address, from which even a loopback listener can be reached on Linux.
  const elsewhere = Object.values(networkInterfaces())
    .flatMap((addresses) => addresses ?? [])
    .find(({ internal, family }) => !internal && family === 'IPv4')?.address;

  it.runIf(elsewhere !== undefined && process.platform === 'linux')(
    'refuses what it must over the wire, with the way out',
    async () => {
      const ask = async (guarded: boolean, localAddress: string, path: string) => {
        const { admin, close } = await openAdmin({ guarded: () => guarded });
        const url = `http://127.0.0.1:${admin.port}${path}`;
        const response = await new Promise<IncomingMessage>((resolve, reject) => {
          get(url, { localAddress, agent: false }, resolve).on('error', reject);
        });
        const text = Buffer.concat(await response.toArray()).toString();
        await close();
        return `${response.statusCode} ${text}`;
      };
      expect(await ask(true, elsewhere!, '/locks')).toMatch(
        /^403 .*certificate.*docs\/operations\/security.md/,
      );
      expect(await ask(true, elsewhere!, '/health')).toMatch(/^200/);
      expect(await ask(true, '127.0.0.1', '/locks')).toMatch(/^200/);
      expect(await ask(false, elsewhere!, '/locks')).toMatch(/^200/);
    },
  );
});
