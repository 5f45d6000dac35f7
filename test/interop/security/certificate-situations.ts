// The table of certificate situations. A setup is one start of a server; its rows are visits.
import 'reflect-metadata';
import { createPrivateKey } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { connect as connectTcp } from 'node:net';
import type { ConnectionOptions } from 'node:tls';
import { Extension, KeyUsageFlags } from '@peculiar/x509';
import {
  DAY_MS,
  type Issued,
  issue,
  listAsPem,
  revocationList,
  Scratch,
  type Shape,
} from '../../support/pki.ts';
import { pass } from '../../support/until.ts';
import { refusesShortKeys } from './short-keys.ts';
import { type Flags, type Port, visit } from './tls-servers.ts';

export type Outcome = 'served' | 'refused' | 'no start' | 'resumed' | 'closed' | 'left open';

/** Visits all the ports, of both servers. */
export type Client = (ports: readonly Port[]) => Promise<Outcome[]>;

/** Clients that mostly wait. They run side by side, after the others. */
export const WAITING = new Set<Client>();

function waiting(client: Client): Client {
  WAITING.add(client);
  return client;
}

/** The name, the client, what Lockstep does, and what its peer port does if that differs. */
export type Row = readonly [name: string, client: Client, ours: Outcome, atPeerPort?: Outcome];

export interface Setup {
  readonly flags: Flags;
  readonly rows: readonly Row[];
  /** Runs for every change, not only in the long run. */
  readonly isAlways?: boolean;
}

export const scratch = new Scratch();

const HOST = ['127.0.0.1'];
const DUAL = ['server', 'client'] as const;
const PAST = { from: -2 * DAY_MS, to: -DAY_MS };
const authority = (name: string, shape: Shape = {}) => issue(name, { isCa: true, ...shape });
const root = await authority('root');
const issuing = await authority('issuing', { issuer: root });
const sibling = await authority('sibling', { issuer: root });
const foreign = await authority('foreign');
const second = await authority('second root');

/** Good for every port, unless the shape says otherwise. */
const leaf = (shape: Shape = {}, name = 'ada'): Promise<Issued> =>
  issue(name, { issuer: issuing, hosts: HOST, usages: DUAL, ...shape });
const under = async (shape: Shape, more: Shape = {}): Promise<Issued> =>
  leaf({ issuer: await authority('team', { issuer: root, ...shape }), ...more });
const alone = (issued: Issued): Issued => ({ ...issued, cert: issued.pem });

const server = await leaf({}, 'server');
export const ada = await leaf();
const revoked = await leaf({ serial: '0080ff' }, 'bob');

/** The same flags for clients and for peers. */
function both(flags: Flags): Flags {
  const peers = Object.entries(flags).map(([name, value]) => [
    `peer-${name.replace(/^client-(crl|cert-allowed)/, '$1')}`,
    value,
  ]);
  return { ...flags, ...Object.fromEntries(peers) };
}

const own = ({ cert, key }: Pick<Issued, 'cert' | 'key'>): Flags =>
  both({ 'cert-file': scratch.file(cert), 'key-file': scratch.file(key) });
const trusting = (ca: string | Uint8Array): Flags => both({ 'trusted-ca-file': scratch.file(ca) });
const listing = (list: string | Uint8Array): Flags =>
  both({ 'client-crl-file': scratch.file(list) });

export const BASE: Flags = { ...own(server), ...trusting(root.pem) };

/** The client itself finds nothing too weak. */
export const optionsOf = (issued?: Issued, more: ConnectionOptions = {}): ConnectionOptions => ({
  ...{ ca: root.pem, ciphers: 'DEFAULT@SECLEVEL=0' },
  ...(issued && { cert: issued.cert, key: issued.key }),
  ...more,
});

const as =
  (issued?: Issued, more?: ConnectionOptions, renegotiates?: boolean): Client =>
  (ports) =>
    Promise.all(
      ports.map(async (port) => (await visit(port, optionsOf(issued, more), renegotiates)).outcome),
    );

/** Comes back with its session after `between`. */
const resuming =
  (make: () => Promise<Issued>, between: () => unknown, more?: ConnectionOptions): Client =>
  async (ports) => {
    const options = optionsOf(await make(), more);
    const first = await Promise.all(ports.map((port) => visit(port, options)));
    if (first.some(({ outcome }) => outcome !== 'served')) throw new Error('no first visit');
    await between();
    const again = ports.map((port, i) => visit(port, { ...options, session: first[i]!.session }));
    return (await Promise.all(again)).map(({ outcome, isResumed }) =>
      outcome === 'served' && isResumed ? 'resumed' : outcome,
    );
  };

const afterExpiry = (lifeMs: number, make: typeof under, more?: ConnectionOptions): Client =>
  waiting(
    resuming(
      () => make({ to: lifeMs }),
      () => pass(lifeMs + 100),
      more,
    ),
  );

/** Begins a long TLS record, and sends one more byte of it each second if `drips`. */
const stalling =
  (drips: boolean): Client =>
  (ports) =>
    Promise.all(
      ports.map(({ port }) => {
        const socket = connectTcp(port, '127.0.0.1').on('error', () => {});
        if (drips) socket.write(Buffer.from('1603011000', 'hex'));
        const drip = setInterval(() => drips && socket.write('\x01'), 1000);
        return new Promise<Outcome>((resolve) => {
          socket.resume().on('close', () => resolve('closed'));
          setTimeout(resolve, 16_000, 'left open').unref();
        }).finally(() => {
          clearInterval(drip);
          socket.destroy();
        });
      }),
    );

const TLS12 = { maxVersion: 'TLSv1.2' } as const;
const suite = (ciphers: string): ConnectionOptions => ({ ...TLS12, ciphers });
/** Permits the DNS names under `example` only. */
const EXAMPLE_ONLY = new Extension(
  '2.5.29.30',
  true,
  Buffer.concat([Buffer.from('300da00b30098207', 'hex'), Buffer.from('example')]),
);
const UNKNOWN = new Extension('1.3.6.1.4.1.32473.1', true, Buffer.from('0500', 'hex'));
const shortPath = await authority('short', { issuer: root, pathLength: 0 });
const rsaCa = await authority('rsa', { issuer: root, keyType: 'RSA-2048' });
const deep = await under({ issuer: issuing });

const CLIENTS: readonly Row[] = [
  ['no certificate', as(), 'refused'],
  ['chain: issued by the root', as(await leaf({ issuer: root })), 'served'],
  ['chain: with its intermediate', as(ada), 'served'],
  ['chain: with its root too', as({ ...ada, cert: ada.cert + root.pem }), 'served'],
  ['chain: without its intermediate', as(alone(await leaf({ issuer: sibling }))), 'refused'],
  ['chain: two intermediates', as(deep), 'served'],
  ['chain: out of order', as({ ...deep, cert: deep.pem + issuing.pem + deep.cert }), 'served'],
  ['chain: from the second CA in the file', as(await leaf({ issuer: second })), 'served'],
  ['chain: from another CA', as(await leaf({ issuer: foreign })), 'refused'],
  [
    'chain: from a namesake of the CA',
    as(await leaf({ issuer: await authority('root') })),
    'refused',
  ],
  ['chain: self-signed', as(await leaf({ issuer: undefined })), 'refused'],
  ['chain: issued by a client', as(await leaf({ issuer: ada }, 'eve')), 'refused'],
  ['chain: longer than its CA allows', as(await under({ issuer: shortPath })), 'refused'],
  ['key: P-384', as(await leaf({ keyType: 'P-384' })), 'served'],
  ['key: P-521', as(await leaf({ keyType: 'P-521' })), 'served'],
  ['key: Ed25519', as(await leaf({ keyType: 'Ed25519' })), 'served'],
  ['key: RSA 2048', as(await leaf({ keyType: 'RSA-2048', issuer: rsaCa })), 'served'],
  [
    'key: RSA 1024',
    as(await leaf({ keyType: 'RSA-1024' })),
    refusesShortKeys ? 'refused' : 'served',
  ],
  ['signature: SHA-512', as(await leaf({ hash: 'SHA-512' })), 'served'],
  ['signature: SHA-1', as(await leaf({ issuer: rsaCa, hash: 'SHA-1' })), 'served'],
  ['usage: none', as(await issue('ada', { issuer: issuing, hosts: HOST })), 'served'],
  ['usage: clientAuth only', as(await leaf({ usages: ['client'] })), 'served'],
  ['usage: serverAuth only', as(await leaf({ usages: ['server'] })), 'refused'],
  ['usage: e-mail only', as(await leaf({ usages: ['email'] })), 'refused'],
  ['usage: anyExtendedKeyUsage only', as(await leaf({ usages: ['any'] })), 'refused'],
  [
    'usage: no digitalSignature',
    as(await leaf({ keyUsage: KeyUsageFlags.keyEncipherment })),
    'refused',
  ],
  ['usage: intermediate for servers only', as(await under({ usages: ['server'] })), 'refused'],
  [
    'usage: intermediate that may not sign',
    as(await under({ keyUsage: KeyUsageFlags.cRLSign })),
    'refused',
  ],
  ['usage: unknown critical extension', as(await leaf({ extensions: [UNKNOWN] })), 'refused'],
  ['name: no host', as(await leaf({ hosts: [], usages: ['client'] })), 'served', 'refused'],
  ['name: another host', as(await leaf({ hosts: ['192.0.2.1'] })), 'served', 'refused'],
  ['name: not ASCII', as(await leaf({}, 'Zoë, 日本')), 'served'],
  [
    'name: outside the constraints of its CA',
    as(await under({ extensions: [EXAMPLE_ONLY] }, { hosts: [...HOST, 'a.test'] })),
    'refused',
  ],
  [
    'name: within the constraints of its CA',
    as(await under({ extensions: [EXAMPLE_ONLY] }, { hosts: [...HOST, 'a.example'] })),
    'served',
  ],
  ['expiry: expired', as(await leaf(PAST)), 'refused'],
  ['expiry: not valid yet', as(await leaf({ from: DAY_MS })), 'refused'],
  ['expiry: expired intermediate', as(await under(PAST)), 'refused'],
  ['version: TLS 1.2', as(ada, TLS12), 'served'],
  ['version: TLS 1.1', as(ada, { minVersion: 'TLSv1.1', maxVersion: 'TLSv1.1' }), 'refused'],
  ['renegotiation', as(ada, TLS12, true), 'refused'],
  ['resumption: TLS 1.3', resuming(leaf, () => {}), 'resumed', 'served'],
  ['resumption: expired since', afterExpiry(10_000, leaf), 'refused'],
  ['resumption: expired since, TLS 1.2', afterExpiry(10_000, leaf, TLS12), 'refused'],
  // Earlier than the two above, whose expiry ends all sessions.
  ['resumption: intermediate expired since', afterExpiry(7000, under), 'refused'],
  ['handshake: silent', waiting(stalling(false)), 'closed'],
  ['handshake: one byte a second', waiting(stalling(true)), 'closed'],
];

const one = (name: string, flags: Flags, ours: Outcome = 'served', client = as(ada)): Setup => ({
  flags,
  rows: [[name, client, ours]],
});

const list = await revocationList(issuing, [revoked]);
const rootList = await revocationList(root, [sibling]);
const listRows = (name: string): Row[] => [
  [`revocation: ${name}, valid client`, as(ada), 'served'],
  [`revocation: ${name}, revoked client`, as(revoked), 'refused'],
];

async function revokedSince(): Promise<Setup> {
  const file = scratch.file(await revocationList(issuing, []));
  const client = resuming(
    async () => revoked,
    () => writeFileSync(file, list),
  );
  return one('resumption: revoked since', both({ 'client-crl-file': file }), 'refused', client);
}

function replaced(name: string, flag: string, before: string, after: string, ours: Outcome): Setup {
  const file = scratch.file(before);
  const client: Client = (ports) => {
    writeFileSync(file, after);
    return as(ada)(ports);
  };
  return one(name, both({ [flag]: file }), ours, client);
}

const rsaServer = await leaf({ keyType: 'RSA-2048' }, 'server');
const keyAs = ({ key }: Issued, type: 'pkcs1' | 'sec1' | 'pkcs8', more = {}): string =>
  createPrivateKey(key)
    .export({ type, format: 'pem', ...more })
    .toString();
const EC_PARAMETERS =
  '-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n';
const windows = (text: string): string => text.replaceAll('\n', '\r\n');
const pinned = await leaf({ issuer: foreign });
const selfSigned = await leaf({ issuer: undefined });
const expiredRoot = await authority('old root', PAST);
const ofMember = await leaf({ hosts: [...HOST, 'db.example'] }, 'member');
const serverOnly = await leaf({ usages: ['server'] }, 'server');
const NO_FILES = both({
  'cert-file': undefined,
  'key-file': undefined,
  'trusted-ca-file': undefined,
});

export const SETUPS: readonly Setup[] = [
  { flags: trusting(root.pem + second.pem), rows: CLIENTS, isAlways: true },
  {
    flags: trusting(issuing.pem + pinned.pem + selfSigned.pem + expiredRoot.pem),
    isAlways: true,
    rows: [
      ['CA file: only the issuing intermediate', as(ada), 'served'],
      ['CA file: only the issuing intermediate, client without it', as(alone(ada)), 'served'],
      ['CA file: only a sibling of the issuer', as(await leaf({ issuer: sibling })), 'refused'],
      ['CA file: only a child of the issuer', as(await leaf({ issuer: root })), 'refused'],
      ["CA file: the client's own certificate", as(pinned), 'served'],
      ["CA file: the client's self-signed certificate", as(selfSigned), 'served'],
      [
        "CA file: the client's issuer, which is no CA",
        as(await leaf({ issuer: pinned }, 'eve')),
        'refused',
      ],
      ['CA file: an expired root', as(await leaf({ issuer: expiredRoot })), 'refused'],
    ],
  },
  {
    flags: listing(await revocationList(issuing, [revoked], -DAY_MS)),
    rows: listRows('DER, of the issuing CA only, past nextUpdate'),
    isAlways: true,
  },
  {
    flags: listing(rootList),
    rows: [
      ['revocation: list of the root only', as(ada), 'served'],
      ['revocation: revoked intermediate', as(await leaf({ issuer: sibling })), 'refused'],
      [
        'revocation: same serial number from another CA',
        as(await leaf({ serial: sibling.certificate.serialNumber })),
        'served',
      ],
    ],
  },
  { flags: listing(listAsPem(rootList) + listAsPem(list)), rows: listRows('two lists in PEM') },
  one('revocation: PEM, of the issuing CA only', listing(listAsPem(list))),
  one(
    'revocation: PEM, past nextUpdate',
    listing(listAsPem(await revocationList(root, [], -DAY_MS))),
    'served',
    as(await leaf({ issuer: root })),
  ),
  one('revocation: file without a list', listing('none yet\n'), 'no start'),
  await revokedSince(),
  one('CA file: text around it, CRLF', trusting(windows(`subject=root\n${root.pem}\nend\n`))),
  one('CA file: byte order mark', trusting(`\ufeff${root.pem}`)),
  one('CA file: commented out', trusting(`${second.pem}#${root.pem}`), 'refused'),
  one('CA file: empty', trusting(''), 'refused'),
  one('CA file: DER', trusting(new Uint8Array(root.certificate.rawData)), 'refused'),
  one('CA file: missing', both({ 'trusted-ca-file': `${scratch.directory}/none` }), 'no start'),
  replaced('CA file: emptied while running', 'trusted-ca-file', root.pem, '', 'served'),
  replaced('CA file: replaced while running', 'trusted-ca-file', second.pem, root.pem, 'served'),
  replaced(
    'server: renewed while running',
    'cert-file',
    (await leaf({ keyOf: server, ...PAST })).cert,
    server.cert,
    'served',
  ),
  replaced('server: emptied while running', 'cert-file', server.cert, '', 'served'),
  one('server: RSA key in PKCS #1', own({ ...rsaServer, key: keyAs(rsaServer, 'pkcs1') })),
  one('server: EC key in SEC 1', own({ ...server, key: EC_PARAMETERS + keyAs(server, 'sec1') })),
  one('server: Ed25519', own(await leaf({ keyType: 'Ed25519' }))),
  one('server: P-521', own(await leaf({ keyType: 'P-521' }))),
  one(
    'server: key and chain in one file',
    own({ cert: server.key + server.cert, key: server.cert + server.key }),
  ),
  one(
    'server: encrypted key',
    own({
      ...server,
      key: keyAs(server, 'pkcs8', { cipher: 'aes-256-cbc', passphrase: 'secret' }),
    }),
    'no start',
  ),
  one("server: another certificate's key", own({ ...server, key: ada.key }), 'no start'),
  one('server: key of another type', own({ ...server, key: rsaServer.key }), 'no start'),
  one(
    'server: issuer before the certificate',
    own({ ...server, cert: issuing.pem + server.pem }),
    'no start',
  ),
  one('--client-cert-auth', both({ 'client-cert-auth': 'true' })),
  one(
    '--client-cert-auth without a CA file',
    { ...both({ 'client-cert-auth': 'true', 'trusted-ca-file': undefined }) },
    'no start',
  ),
  {
    flags: { 'trusted-ca-file': undefined },
    rows: [
      ['no client CA: no certificate', as(), 'served', 'refused'],
      ['no client CA: another CA', as(pinned), 'served', 'refused'],
      ['peer CA of its own: no host', as(await leaf({ hosts: [] })), 'served'],
      ['peer CA of its own: another host', as(await leaf({ hosts: ['192.0.2.1'] })), 'served'],
      [
        "peer CA of its own: a client's certificate",
        as(await leaf({ hosts: [], usages: ['client'] })),
        'served',
        'refused',
      ],
    ],
  },
  one('--peer-cert-file without a CA file', { 'peer-trusted-ca-file': undefined }, 'no start'),
  {
    flags: both({ 'client-cert-allowed-hostname': 'web.example,db.example' }),
    rows: [
      ['allowed host: listed', as(ofMember), 'served'],
      ['allowed host: by wildcard', as(await leaf({ hosts: [...HOST, '*.example'] })), 'served'],
      ['allowed host: not listed', as(ada), 'refused'],
      [
        "allowed host: a client's common name",
        as(await leaf({ hosts: [], usages: ['client'] }, 'db.example')),
        'refused',
      ],
      ["allowed host: a server's common name", as(await leaf({}, 'db.example')), 'served'],
    ],
  },
  {
    flags: { 'peer-cert-allowed-cn': 'other,member' },
    rows: [
      [
        'allowed name: listed',
        as(await leaf({ hosts: [], usages: ['client'] }, 'member')),
        'served',
      ],
      ['allowed name: not listed', as(ada), 'served', 'refused'],
    ],
  },
  one(
    'allowed name and allowed host',
    { 'peer-cert-allowed-cn': 'member', 'peer-cert-allowed-hostname': 'db.example' },
    'served',
    as(ofMember),
  ),
  {
    flags: { 'peer-skip-client-san-verification': 'true' },
    rows: [
      [
        '--peer-skip-client-san-verification',
        as(await leaf({ hosts: ['192.0.2.1'] })),
        'served',
        'refused',
      ],
    ],
  },
  one('--client-cert-file', {
    ...own(serverOnly),
    ...both({
      'client-cert-file': scratch.file(ada.cert),
      'client-key-file': scratch.file(ada.key),
    }),
  }),
  one(
    '--peer-client-cert-file without its key',
    { 'peer-client-cert-file': scratch.file(ada.cert) },
    'no start',
  ),
  one(
    '--auto-tls',
    { ...NO_FILES, ...both({ 'auto-tls': 'true' }), 'self-signed-cert-validity': '1' },
    'no start',
    as(undefined, { rejectUnauthorized: false }),
  ),
  {
    flags: {
      'cipher-suites':
        'TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305',
    },
    rows: [
      ['--cipher-suites: listed', as(ada, suite('ECDHE-ECDSA-CHACHA20-POLY1305')), 'served'],
      ['--cipher-suites: not listed', as(ada, suite('ECDHE-ECDSA-AES256-GCM-SHA384')), 'refused'],
      ['--cipher-suites: TLS 1.3', as(ada), 'served'],
    ],
  },
  one('--cipher-suites: with 3DES and RC4', {
    'cipher-suites':
      'TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,TLS_RSA_WITH_3DES_EDE_CBC_SHA,TLS_ECDHE_RSA_WITH_RC4_128_SHA',
  }),
  one('--cipher-suites: unknown', { 'cipher-suites': 'TLS_NONE' }, 'no start'),
  ...(['min', 'max'] as const).map(
    (end): Setup => ({
      flags: { [`tls-${end}-version`]: end === 'min' ? 'TLS1.3' : 'TLS1.2' },
      rows: [
        [`--tls-${end}-version: TLS 1.2`, as(ada, TLS12), end === 'min' ? 'refused' : 'served'],
        [
          `--tls-${end}-version: TLS 1.3`,
          as(ada, { minVersion: 'TLSv1.3' }),
          end === 'min' ? 'served' : 'refused',
        ],
      ],
    }),
  ),
  one('--tls-max-version: empty', { 'tls-max-version': '' }),
  one(
    '--tls-min-version above the maximum',
    { 'tls-min-version': 'TLS1.3', 'tls-max-version': 'TLS1.2' },
    'no start',
  ),
];

const outgoing = await leaf({ usages: ['client'] }, 'outgoing');

/** A member connects to others that present these certificates. */
export const OUTGOING = {
  flags: {
    ...own(serverOnly),
    ...trusting(issuing.pem),
    ...listing(list),
    'peer-client-cert-file': scratch.file(outgoing.cert),
    'peer-client-key-file': scratch.file(outgoing.key),
  },
  rows: [
    ['outgoing: CA file with only the intermediate', await leaf(), 'connects as outgoing'],
    ['outgoing: another CA', await leaf({ issuer: sibling }), 'refuses'],
    ['outgoing: another host', await leaf({ hosts: ['192.0.2.1'] }), 'refuses'],
    ['outgoing: clientAuth only', await leaf({ usages: ['client'] }), 'refuses'],
    ['outgoing: expired', await leaf(PAST), 'refuses'],
    ['outgoing: revoked', revoked, 'refuses'],
  ],
} as const;
