// @module-tag change

import { get } from 'node:https';
import { type CredentialOptions, Credentials } from '@lockstep/listener';
import { afterAll, describe, expect, it } from 'vitest';
import { DAY_MS, type Issued, issue, Scratch, type Shape } from '../../../test/support/pki.ts';
import { closedAddress } from '../../../test/support/ports.ts';
import type { MeshOptions } from '../src/index.ts';
import { startMesh } from './meshes.ts';

const CLOSED = await closedAddress();

const scratch = new Scratch();
afterAll(() => scratch.remove());

const root = await issue('root', { isCa: true });
const members = await issue('members', { isCa: true, issuer: root });
const clients = await issue('clients', { isCa: true, issuer: root });
const elsewhere = await issue('elsewhere', { isCa: true });
const server = await issue('server', { issuer: elsewhere });
const DUAL = ['server', 'client'] as const;
const own = await issue('n1', { issuer: members, hosts: ['127.0.0.1'], usages: DUAL });
/** Member 2 is never reached there, so every link is one that it has opened. */
const TWO = { id: 2, address: 'localhost:1' };

function credentialsOf(as: Issued, ca: string, more: Partial<CredentialOptions> = {}): Credentials {
  const [certFile, keyFile] = [scratch.file(as.cert), scratch.file(as.key)];
  return new Credentials({ certFile, keyFile, trustedCaFile: scratch.file(ca), log() {}, ...more });
}

async function start(member: number, options: Partial<MeshOptions>) {
  const refused: string[] = [];
  const given = { dialPatienceMs: 0, refused: (text: string) => void refused.push(text) };
  return { refused, ...(await startMesh(member, { ...given, ...options })) };
}

interface Trust {
  readonly peers?: string;
  readonly clients?: string;
  readonly admins?: string;
  readonly more?: Partial<CredentialOptions>;
}

async function startFirst(trust: Trust = {}, options: Partial<MeshOptions> = {}) {
  const adminCaFile = trust.admins && scratch.file(trust.admins);
  const member = { clients: credentialsOf(server, trust.clients ?? root.pem, { adminCaFile }) };
  const credentials = credentialsOf(own, trust.peers ?? root.pem, { member, ...trust.more });
  const first = await start(1, { credentials, verify: () => undefined, ...options });
  first.mesh.setPeers([TWO]);
  return first;
}

/** Connects as that member; says whether the first member has let it in. */
async function claim(first: Awaited<ReturnType<typeof start>>, as: Issued, member = 2) {
  first.refused.length = 0;
  const other = await start(member, { credentials: credentialsOf(as, root.pem) });
  other.mesh.setPeers([{ id: 1, address: first.mesh.address }]);
  const isUp = (): boolean => first.told.includes(`up ${member}/1`);
  await expect.poll(() => isUp() || first.refused.length > 0).toBe(true);
  return isUp();
}

describe('where the peer CA also signs clients', () => {
  it.each<[string, string, Shape, boolean]>([
    ['names its host', 'n2', { hosts: ['localhost'], usages: DUAL }, true],
    ['names all hosts', 'member', { hosts: ['127.0.0.1', 'localhost'], usages: DUAL }, true],
    ['names its host, for clients only', 'n2', { hosts: ['localhost'], usages: ['client'] }, true],
    ["is a server's with its host as common name", 'localhost', { usages: DUAL }, true],
    ["has the first member's key", 'member', { hosts: ['10.0.0.1'], keyOf: own }, true],
    ["is a client's", 'ada', { usages: ['client'] }, false],
    ["is a client's with the host as common name", 'localhost', { usages: ['client'] }, false],
    ['has no usages and no hosts', 'ada', {}, false],
    ["names another member's host", 'n3', { hosts: ['127.0.0.1'], usages: DUAL }, false],
    ['names another host', 'localhost', { hosts: ['web.example'], usages: DUAL }, false],
  ])('a certificate that %s', async (_, name, shape, isAdmitted) => {
    const as = await issue(name, { issuer: root, ...shape });
    expect(await claim(await startFirst(), as)).toBe(isAdmitted);
  });

  it('says the cause and the remedy on both sides', async () => {
    const causes: string[] = [];
    const traffic = { sent() {}, received() {}, roundTrip() {} };
    const certificateRefused = (cause: string): void => void causes.push(cause);
    const first = await startFirst({}, { traffic: { ...traffic, certificateRefused } });
    const as = await issue('wéb\n', { issuer: root, hosts: ['web.example'] });
    const other = await start(2, { credentials: credentialsOf(as, root.pem) });
    other.mesh.setPeers([{ id: 1, address: first.mesh.address }]);
    await expect.poll(() => other.refused[0]).toMatch(/must name the member's host.*-hostname$/);
    expect(causes[0]).toMatch(/"wéb\\n" may be a client's.* host of member 2 \(localhost\)$/);
    expect(first.refused[0]).toContain(`${causes[0]}. A member needs a certificate`);
  });

  it.each<[Partial<CredentialOptions>]>([
    [{ allowedNames: ['n2'] }],
    [{ allowedHosts: ['members.example'] }],
  ])('an allowed list takes the place of the host: %o', async (more) => {
    const as = await issue('n2', { issuer: root, hosts: ['members.example'] });
    expect(await claim(await startFirst({ more }), as)).toBe(true);
  });

  it("a guest needs the host that is known for it, or else any member's", async () => {
    const addresses = () => [{ id: 4, address: 'n4.example:2380' }];
    const first = await startFirst({}, { addresses });
    const naming = (host: string) => issue('guest', { issuer: root, hosts: [host] });
    expect(await claim(first, await naming('n4.example'), 4)).toBe(true);
    expect(await claim(first, await naming('localhost'), 5)).toBe(true);
    first.mesh.setPeers([TWO, { id: 5, address: CLOSED }]);
    expect(first.told.at(-1)).toBe('down 5/1');
    expect(await claim(await startFirst(), await naming('n6.example'), 6)).toBe(false);
    expect(await claim(await startFirst({}, { addresses }), await naming('localhost'), 4)).toBe(
      false,
    );
  });

  it('only a member is told who the members are', async () => {
    const { mesh } = await startFirst({}, { describe: () => 'all', describeToNonMember: () => '' });
    const ask = async (shape: Shape): Promise<string> => {
      const { cert, key } = await issue('asker', { issuer: root, ...shape });
      return new Promise((resolve) => {
        const options = { cert, key, ca: root.pem, agent: false };
        get(`https://${mesh.address}/members`, options, (response) =>
          response.on('data', (body) => resolve(`${response.statusCode} ${body}`)),
        ).on('error', () => resolve('closed'));
      });
    };
    expect(await ask({ hosts: ['localhost'] })).toBe('200 "all"');
    expect(await ask({ hosts: ['web.example'] })).toBe('403 ""');
    expect(await ask({ usages: ['client'] })).toBe('closed');
  });
});

describe('a certificate for another host', async () => {
  const reissued = await issue('root', { isCa: true, keyOf: root });
  const crossSigned = await issue('root', { isCa: true, keyOf: root, issuer: elsewhere });
  const formatted = `\ufeffThe root\r\n${root.pem.replaceAll('\n', '\r\n')}`;
  const apart = elsewhere.pem;
  it.each<[string, Trust, Issued, boolean]>([
    ['the CAs are separate', { clients: apart }, members, true],
    ['the client CA is a sibling of its issuer', { clients: clients.pem }, members, true],
    ['the client CA is under the peer CA', { clients: clients.pem }, clients, false],
    ['the client CA is above the peer CA', { peers: members.pem }, members, false],
    ['the admin CA issued it', { clients: apart, admins: clients.pem }, clients, false],
    ['the client CA file has both', { clients: apart + root.pem }, members, false],
    ['the client CA file is formatted otherwise', { clients: formatted }, root, false],
    ['the client CA was issued again', { clients: reissued.pem }, members, false],
    ['the client CA is cross-signed', { clients: crossSigned.pem }, root, false],
  ])('when %s', async (_, trust, issuer, isAdmitted) => {
    const as = await issue('web', { issuer, hosts: ['web.example'], usages: DUAL });
    expect(await claim(await startFirst(trust), as)).toBe(isAdmitted);
  });

  it('cannot hide the client CA behind an expired namesake', async () => {
    const team = await issue('team', { isCa: true, issuer: clients });
    const as = await issue('web', { issuer: team, hosts: ['web.example'], usages: DUAL });
    const namesake = await issue('team', { isCa: true, issuer: elsewhere, to: -DAY_MS / 2 });
    const cert = as.pem + namesake.pem + team.cert;
    expect(await claim(await startFirst({ clients: clients.pem }), { ...as, cert })).toBe(false);
  });
});

it("a client's certificate is refused although no client port trusts its CA", async () => {
  const ada = await issue('ada', { issuer: root, usages: ['client'] });
  expect(await claim(await startFirst({ clients: elsewhere.pem }), ada)).toBe(false);
});

it("a client's certificate is refused when it answers at a member's address", async () => {
  const as = await issue('localhost', { issuer: root, hosts: ['127.0.0.1'], usages: ['client'] });
  const failures: string[] = [];
  const connectionFailed = (_: number, __: string, why: string): void => void failures.push(why);
  const traffic = { sent() {}, received() {}, roundTrip() {}, connectionFailed };
  const first = await startFirst({}, { traffic });
  const other = await start(2, { credentials: credentialsOf(as, root.pem) });
  first.mesh.setPeers([{ id: 2, address: other.mesh.address }]);
  await expect.poll(() => failures.join()).toContain('certificate purpose');
  expect(first.told).toEqual([]);
});
