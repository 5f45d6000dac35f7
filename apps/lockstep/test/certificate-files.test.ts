// What the command and `doctor` make of certificate, key, CA and revocation files.
import 'reflect-metadata';
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { createHttpServer } from '@lockstep/listener';
import { KeyUsageFlags } from '@peculiar/x509';
import type { Logger } from 'pino';
import { afterAll, describe, expect, it, vi } from 'vitest';
import { type OwnFacts, ownAlarms } from '../../../packages/admin/src/own-alarms.ts';
import {
  DAY_MS,
  issue,
  listAsPem,
  revocationList,
  Scratch,
  type Shape,
} from '../../../test/support/pki.ts';
import { askStatus, trustMembers } from '../src/client/admin-client.ts';
import { certificateFiles } from '../src/member/certificate-files.ts';
import { openSecurity, type Security } from '../src/settings/security.ts';
import { resolveSettings } from '../src/settings/settings.ts';

const scratch = new Scratch();
afterAll(() => scratch.remove());

const issuer = await issue('issuing', { isCa: true, issuer: await issue('root', { isCa: true }) });
const leaf = (shape: Shape = {}) => issue('n1', { issuer, hosts: ['127.0.0.1'], ...shape });
const member = await leaf();
const list = await revocationList(issuer, [await leaf()]);

type Contents = Record<string, string | Uint8Array>;

function open(contents: Contents = {}): Security {
  const base = { 'cert-file': member.cert, 'key-file': member.key, 'trusted-ca-file': issuer.pem };
  const peer = Object.entries(base).map(([flag, text]) => [`peer-${flag}`, text]);
  const all: Contents = { ...base, ...Object.fromEntries(peer), ...contents };
  const flags = Object.entries(all).map(([flag, content]) => [flag, scratch.file(content)]);
  const log = { warn() {} } as unknown as Logger;
  return openSecurity(resolveSettings(Object.fromEntries(flags), {}, {}), log);
}

describe('files as people save them', () => {
  const files = { 'cert-file': member.cert, 'key-file': member.key, 'trusted-ca-file': issuer.pem };
  const read = (save: (text: string) => string | Buffer) => {
    const texts = Object.entries({ ...files, 'client-crl-file': listAsPem(list) });
    const { clients } = open(Object.fromEntries(texts.map(([flag, text]) => [flag, save(text)])));
    return [clients!.secrets, clients!.files.revoked];
  };

  it.each<[string, (text: string) => string | Buffer]>([
    ['CRLF', (text) => text.replaceAll('\n', '\r\n')],
    ['CR', (text) => text.replaceAll('\n', '\r')],
    ['byte order marks', (text) => text.replaceAll('-----BEGIN', '\ufeff-----BEGIN')],
    ['UTF-16', (text) => Buffer.from(`\ufeff${text}`, 'utf16le')],
    ['a comment in Latin-1', (text) => Buffer.from(`für\n${text}`, 'latin1')],
    ['indented', (text) => text.replace(/^/gm, '    ')],
    ['on one line', (text) => text.replaceAll('\n', ' ')],
    ['joined without a line end', (text) => text.replaceAll('-\n-', '--').trim()],
  ])('%s', (_, save) => {
    expect(read(save)).toEqual(read((text) => text));
  });

  const mixed = (text: string, ...encodings: BufferEncoding[]) =>
    Buffer.concat(encodings.map((encoding) => Buffer.from(`\ufeff${text}`, encoding)));
  const der = new Uint8Array(member.certificate.rawData);
  it.each<[string, string | Uint8Array, string]>([
    ['cert-file', der, 'no PEM certificate (convert DER with `openssl x509 -inform der`'],
    ['cert-file', member.cert.slice(0, -40), 'damaged or incomplete certificate (number 2)'],
    ['cert-file', issuer.pem + member.pem, 'before its issuers'],
    ['cert-file', Buffer.from(member.cert, 'utf16le'), 'save the whole file as UTF-8'],
    ['client-crl-file', mixed(listAsPem(list), 'utf8', 'utf16le'), 'save the whole file as UTF-8'],
    ['trusted-ca-file', mixed(issuer.pem, 'utf16le', 'utf8'), 'save the whole file as UTF-8'],
    ['key-file', member.cert, 'no PEM private key'],
    ['key-file', member.key.replaceAll('PRIVATE', 'ENCRYPTED PRIVATE'), 'decrypt it'],
    ['client-crl-file', list.subarray(0, -1), 'damaged or incomplete revocation list'],
    ['client-crl-file', listAsPem(list).slice(0, -40), 'damaged or incomplete revocation list'],
    ['peer-crl-file', der, 'damaged or incomplete revocation list'],
    ['peer-crl-file', issuer.pem, 'no revocation list'],
  ])('names --%s and the cause, case %#', (flag, content, cause) => {
    expect(() => open({ [flag]: content })).toThrow(new RegExp(`^--${flag}: `));
    expect(() => open({ [flag]: content })).toThrow(cause);
  });
});

describe('doctor warns ahead', async () => {
  const reasonsOf = (contents: Contents): string[] => {
    const status = { health: 'ok', peers: [] };
    const certificates = certificateFiles(open(contents));
    const facts = { name: 'n1', status, nowMs: Date.now(), certificates } as unknown as OwnFacts;
    return ownAlarms(facts).map(({ id, reason }) => `${id}: ${reason}`);
  };
  const pair = async (prefix: string, shape: Shape): Promise<Contents> => {
    const { cert, key } = await leaf(shape);
    return { [`${prefix}cert-file`]: cert, [`${prefix}key-file`]: key };
  };
  const serverOnly = await pair('peer-', { usages: ['server'] });

  it.each<[Contents, RegExp]>([
    [{ 'client-crl-file': await revocationList(issuer, [], DAY_MS) }, /crl-expiry: .* expires at/],
    [{ 'peer-crl-file': await revocationList(issuer, [], -DAY_MS) }, /crl-expiry: .* expired at/],
    [{ 'peer-crl-file': await revocationList(issuer, [member]) }, /unsuitable: .* it is revoked/],
    [serverOnly, /unsuitable: .* lacks clientAuth/],
    [await pair('', { usages: ['any'] }), /unsuitable: .* lacks serverAuth/],
    [await pair('peer-', { keyUsage: KeyUsageFlags.keyEncipherment }), /lacks digitalSignature/],
    [await pair('peer-', { hosts: ['n1.example'] }), /does not name the host 127.0.0.1/],
    [await pair('peer-client-', { from: -9 * DAY_MS, to: DAY_MS }), /^certificate-expiry/],
  ])('case %#', (contents, reason) => {
    expect(reasonsOf(contents)).toEqual([expect.stringMatching(reason)]);
  });

  it('and not of files that are good', async () => {
    const keyUsage = KeyUsageFlags.digitalSignature;
    const outgoing = await pair('peer-client-', { usages: ['client'], keyUsage });
    expect(reasonsOf({ ...serverOnly, ...outgoing, 'client-crl-file': list })).toEqual([]);
  });
});

describe('a command whose --cacert has only the intermediate', async () => {
  const server = createHttpServer({}, open().clients, (_, response) => response.end('{"self":{}}'));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  afterAll(() => void server.close());

  async function ask(shape: Shape): Promise<unknown> {
    const issued = await leaf(shape);
    const [cacert, cert, key] = [issuer.pem, issued.cert, issued.key].map((pem) =>
      scratch.file(pem),
    );
    trustMembers({ cacert, cert, key });
    return askStatus([`https://127.0.0.1:${(server.address() as AddressInfo).port}`]);
  }

  it('is served', () => expect(ask({})).resolves.toMatchObject({ self: {} }));

  it('names the usage that its certificate lacks', async () => {
    const printed = vi.spyOn(console, 'error').mockImplementation(() => {});
    await expect(ask({ usages: ['any'] })).rejects.toThrow('lacks clientAuth');
    const keyUsage = KeyUsageFlags.keyEncipherment;
    await expect(ask({ keyUsage })).rejects.toThrow('lacks digitalSignature');
    expect(printed.mock.calls.join()).toMatch(/not accept --cert.*clientAuth.*digitalSignature/);
    printed.mockRestore();
  });
});
