// @module-tag system

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer as createHttps } from 'node:https';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { join } from 'node:path';
import type { Logger } from 'pino';
import { afterAll, describe, expect, it } from 'vitest';
import { BoltWriter } from '../../../packages/adapter-etcd/src/backup/bolt-writer.ts';
import { temporaryDirectory } from '../../../test/support/directories.ts';
import { closedAddress } from '../../../test/support/ports.ts';
import { askStatus, trustMembers } from '../src/client/admin-client.ts';
import { RedisMember } from '../src/client/redis-member.ts';
import { restoreSnapshot } from '../src/commands/backup/restore.ts';
import { printSnapshot } from '../src/commands/backup/snapshot.ts';
import { issueCertificate, openAuthority } from '../src/commands/run/certificates.ts';
import { openSecurity } from '../src/settings/security.ts';
import { resolveSettings } from '../src/settings/settings.ts';
import { lockstep } from './run-command.ts';

const directory = temporaryDirectory(afterAll, 'lockstep-test-');
const authority = await openAuthority(directory);
const member = await issueCertificate(directory, authority, 'member', ['127.0.0.1']);
const ada = await issueCertificate(directory, authority, 'ada');
const cacert = join(directory, 'ca.pem');
const other = join(directory, 'other');
const stranger = await issueCertificate(other, await openAuthority(other), 'eve');
const otherCa = join(other, 'ca.pem');
const text = join(directory, 'notes.txt');
writeFileSync(text, 'neither a certificate nor a snapshot');

const servers: Server[] = [];
async function listen(server: Server) {
  servers.push(server);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}
afterAll(() => {
  for (const server of servers) server.close();
});

const [ca, cert, key] = [cacert, member.cert, member.key].map((file) => readFileSync(file));
const tlsPort = await listen(
  createHttps({ ca, cert, key, requestCert: true }, (_, response) => response.end('{"locks":[]}')),
);
const answering = (answer: string) =>
  listen(
    createServer((socket) =>
      socket
        .on('error', () => {})
        .resume()
        .end(answer),
    ),
  );
const redisPort = await answering('-ERR unknown command\r\n');
const closingPort = await answering('');
const httpPort = await answering('HTTP/1.1 400 Bad Request\r\n\r\n');

describe('a command that cannot connect names the next step', () => {
  it.each([
    [`https://127.0.0.1:${tlsPort}`, {}, 'pass its CA with --cacert'],
    [`https://127.0.0.1:${tlsPort}`, { cacert }, 'requires a client certificate'],
    [`127.0.0.1:${tlsPort}`, {}, 'the port uses TLS: begin the address with https://'],
    [`127.0.0.1:${closingPort}`, {}, 'not a Lockstep admin port'],
    [`https://127.0.0.1:${tlsPort}`, { cacert, ...stranger }, 'signed by another CA'],
    [`https://127.0.0.1:${tlsPort}`, { cacert: otherCa }, 'not signed by the CA in --cacert'],
    [`https://localhost:${tlsPort}`, { cacert, ...ada }, 'is for another host'],
    [`https://127.0.0.1:${httpPort}`, {}, 'does not use TLS'],
    [`127.0.0.1:${redisPort}`, {}, 'not a Lockstep admin port'],
  ])('admin case %#', async (address, files, expected) => {
    trustMembers(files);
    const { message } = await askStatus([await closedAddress(), address]).catch((error) => error);
    expect(message).toContain(expected);
    expect(message).not.toMatch(/no member answered|start one/);
  });

  it("doctor names the operator's wrong certificate", async () => {
    const tls = ['--cacert', cacert, '--cert', stranger.cert, '--key', stranger.key];
    const { out, code } = await lockstep(
      'doctor',
      '--admin',
      `https://127.0.0.1:${tlsPort}`,
      ...tls,
    );
    expect(out).toMatch(/refused --cert, which is signed by another CA.*\n.*\n.*\$ openssl/);
    expect(code).toBe(1);
  });

  it('refuses a client certificate without its own key', () => {
    expect(() => trustMembers({ cert: ada.cert })).toThrow('it needs --key');
    expect(() => trustMembers({ cert: ada.cert, key: member.key })).toThrow(/^--cert: .*mismatch/);
  });

  it('recognizes a port that is not a Redis port', async () => {
    const address = { host: '127.0.0.1', port: httpPort, secure: false };
    const redis = new RedisMember(address, { password: '', database: 0 });
    await expect(redis.call(['PING'])).rejects.toThrow('this is not a Redis port');
  });
});

describe("a member's certificate files", () => {
  function open(flags: Record<string, string>) {
    const warnings: string[] = [];
    const log = { warn: (line: string) => warnings.push(line) } as unknown as Logger;
    const given = { 'cert-file': member.cert, 'key-file': member.key, ...flags };
    openSecurity(resolveSettings(given, {}, {}), log);
    return warnings.join('\n');
  }
  const peer = { 'peer-cert-file': member.cert, 'peer-key-file': member.key };

  it.each(['key-file', 'trusted-ca-file'])('names --%s when that file is missing', (flag) => {
    expect(() => open({ [flag]: join(directory, 'missing') })).toThrow(new RegExp(`^--${flag}: `));
  });

  it('warns of a CA file without a certificate', () => {
    expect(open({ 'trusted-ca-file': text })).toMatch(/^--trusted-ca-file .* no PEM certificate/);
    expect(open({ 'trusted-ca-file': cacert, ...peer, 'peer-trusted-ca-file': cacert })).toBe('');
  });
});

it('names a file that is not a snapshot', async () => {
  const expected = `${text} is not a Lockstep or etcd snapshot`;
  await expect(printSnapshot(text, false)).rejects.toThrow(expected);
  const settings = resolveSettings({ 'data-dir': join(directory, 'data') }, {}, {});
  await expect(restoreSnapshot(text, settings, false)).rejects.toThrow(expected);
});

it("asks for --skip-hash-check for a copy of etcd's database", async () => {
  const pages: Buffer[] = [];
  const count = new BoltWriter(() => {}, 0).finish();
  new BoltWriter((page) => pages.push(page()), count).finish();
  const db = join(directory, 'db');
  writeFileSync(db, Buffer.concat(pages));
  const settings = resolveSettings({ 'data-dir': join(directory, 'data') }, {}, {});
  await expect(restoreSnapshot(db, settings, false)).rejects.toThrow(/no hash.*--skip-hash-check/);
});

describe('the command line', () => {
  const bin = join(import.meta.dirname, '../bin/lockstep.js');
  const run = (...words: string[]) =>
    new Promise<string>((resolve) =>
      execFile(process.execPath, [bin, ...words], (_, out, err) => resolve(out + err)),
    );

  it('takes certificate flags after the command too', async () => {
    const tls = ['--cacert', cacert, '--cert', ada.cert, '--key', ada.key];
    const output = await run('locks', '--json', '--admin', `https://127.0.0.1:${tlsPort}`, ...tls);
    expect(output).toContain('"locks"');
  });

  it('does not print a password that is part of an address', async () => {
    const output = await run('lock', '--redis', `redis://:s3cret@127.0.0.1:${redisPort}`, 'job');
    expect(output).toContain('--password');
    expect(output).not.toContain('s3cret');
  });
});
