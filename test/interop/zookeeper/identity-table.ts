// Who a client is, and what it may do. Each row describes what a server answered; the test asks
// ZooKeeper and Lockstep and compares the two.
import type { JsonNameParams } from '@peculiar/x509';
import { digestIdentity } from '../../../packages/adapter-zookeeper/src/local/authentication.ts';
import type { SaslManner } from '../../../packages/adapter-zookeeper/test/sasl-client.ts';
import type { Caller } from './identity-caller.ts';

export interface Row {
  readonly name: string;
  /** Of the client certificate; null for none. Such a row runs on the TLS port only. */
  readonly subject?: JsonNameParams | null;
  readonly run: (caller: Caller) => Promise<unknown>;
}

/** Rows that share the settings of a server. */
export interface Setup {
  readonly name: string;
  readonly lines: readonly string[];
  /** The section of the JAAS file that has the users; null without a file. */
  readonly section: string | null;
  readonly rows: readonly Row[];
}

export const JAAS_USERS =
  'user_ada="hush" user_root="r" user_ops="o" user_super="unused" user_zoë="pä" user_ψ="€" ' +
  '"user_ada@example.org"="at" user_quote="a\\"b/*c";';

const SASL_PROVIDER = 'authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider';
const utf8 = (utf8String: string) => [{ utf8String }];
const hashed = (text: string): string =>
  Buffer.from(digestIdentity(Buffer.from(text)), 'latin1').toString();

/** The answer to the login, the identities, what `auth` stands for, and which nodes are readable. */
const after = (name: string, logIn: Row['run'], ...readable: string[]): Row => ({
  name,
  run: async (caller) => [
    await logIn(caller),
    await caller.whoAmI(),
    await caller.aclOf('auth:'),
    await caller.mayRead('digest:nobody:x', ...readable),
  ],
});
const nothing = async (): Promise<string> => 'no login';
const auth = (scheme: string, credentials: string | Buffer) => (caller: Caller) =>
  caller.auth(scheme, credentials);
const sasl = (user: string, password: string, manner?: SaslManner) => (caller: Caller) =>
  caller.sasl(user, password, manner);
const aclIds = (name: string, ...ids: string[]): Row => ({
  name,
  run: (caller) => caller.mayRead(...ids),
});
const subject = (name: string, of: JsonNameParams | null, ...readable: string[]): Row => ({
  ...after(`x509: ${name}`, nothing, ...readable),
  subject: of,
});

const DIGEST: readonly Row[] = [
  after('digest: a user', auth('digest', 'ada:hush'), `digest:${hashed('ada:hush')}`),
  after('digest: a wrong password', auth('digest', 'ada:no'), `digest:${hashed('ada:hush')}`),
  ...['ada', 'ada:', ':hush', 'ada:a:b', 'zoë:pä€'].map((text) =>
    after(`digest: the credentials '${text}'`, auth('digest', text), `digest:${hashed(text)}`),
  ),
  {
    name: 'digest: a password in Latin-1',
    run: async (caller) => [
      await caller.auth('digest', Buffer.from('ada:pä', 'latin1')),
      await caller.mayRead(`digest:${hashed('ada:p\ufffd')}`, `digest:${hashed('ada:no')}`),
    ],
  },
  after(
    "digest: the hash of another JVM's charset",
    auth('digest', 'ada:pä'),
    ...[`digest:${hashed('ada:p\ufffd\ufffd')}`, `digest:${hashed('ada:pÃ¤')}`],
  ),
  after('digest: the super user', auth('digest', 'super:s'), 'sasl:bob'),
  after('digest: the super user with a wrong password', auth('digest', 'super:no')),
  after('digest: two users', async (one) => [
    await one.auth('digest', 'ada:hush'),
    await one.auth('digest', 'bob:b'),
  ]),
  aclIds(
    'digest: ACL ids',
    ...['a', 'a:', ':b', 'a:b:', 'a:b:c', 'a::b', ':', ''].map((id) => `digest:${id}`),
  ),
];

const SASL: readonly Row[] = [
  after('sasl: a user', sasl('ada', 'hush'), 'sasl:ada', 'sasl:ADA', 'sasl:bob', 'sasl:anybody'),
  after('sasl: a wrong password', sasl('ada', 'no')),
  after('sasl: an unknown user', sasl('eve', 'hush')),
  after('sasl: a user in capitals', sasl('ADA', 'hush')),
  after('sasl: a user in Latin-1', sasl('zoë', 'pä'), 'sasl:zoë'),
  after('sasl: a user beyond Latin-1', sasl('ψ', '€'), 'sasl:ψ'),
  after('sasl: a user with a realm', sasl('ada@example.org', 'at'), 'sasl:ada'),
  after('sasl: an escaped password', sasl('quote', 'a"b/*c')),
  after('sasl: superUser', sasl('root', 'r')),
  after('sasl: superUser.1', sasl('ops', 'o')),
  after('sasl: the user super', sasl('super', 'from-cfg'), 'sasl:bob', 'ip:10.0.0.1'),
  after('sasl: the replaced password of super', sasl('super', 'unused')),
  after('sasl: its own authzid', sasl('ada', 'hush', { authzid: 'ada' })),
  after("sasl: another user's authzid", sasl('ada', 'hush', { authzid: 'root' }), 'sasl:root'),
  after('sasl: a first token', sasl('ada', 'hush', { firstToken: 'hello' })),
  after('sasl: a digest-uri in capitals', sasl('ada', 'hush', { uri: 'ZOOKEEPER/zk-sasl-md5' })),
  after('sasl: a digest-uri with a host', sasl('ada', 'hush', { uri: 'zookeeper/localhost' })),
  after('sasl: another service', sasl('ada', 'hush', { uri: 'kafka/zk-sasl-md5' })),
  after('sasl: a second login', async (one) => [
    await one.sasl('ada', 'hush'),
    await one.sasl('root', 'r'),
  ]),
  aclIds(
    'sasl: ACL ids',
    ...['', 'a/b/c', 'a/h@R', 'a/b/c@R', 'a@R@S', 'a@R/h', '@', 'anybody'].map(
      (id) => `sasl:${id}`,
    ),
  ),
];

const IP: readonly Row[] = [
  aclIds(
    'ip: ACL ids',
    ...['127.0.0.1', '127.0.0.2', '127.0.0.0/8', '127.9.9.9/8', '0.0.0.0/0', '127.0.0.0/31']
      .concat('127.000.000.001', '127.0.0.1/33', '127.0.0.1/', '127.1', 'localhost', '256.0.0.1')
      .concat('::1', '::/0', '::1/129', '1::2::3', ' 127.0.0.1', '')
      .map((id) => `ip:${id}`),
  ),
  aclIds('ip: a sign or four digits in a number', 'ip:127.0.0.1/+8', 'ip:0127.0.0.1'),
  aclIds('ip: IPv6 with a dotted end', 'ip:::ffff:127.0.0.1'),
  after('ip: an auth packet', auth('ip', '10.0.0.1'), 'ip:10.0.0.1'),
];

const X509: readonly Row[] = [
  subject('a common name', [{ CN: ['ada'] }], 'x509:CN=ada', 'x509:cn=ada', 'x509:CN=bob'),
  subject(
    'the usual attributes',
    [{ C: ['DE'] }, { ST: ['a'] }, { L: ['b'] }, { O: ['c d'] }, { OU: ['e'] }, { CN: ['ada'] }],
    'x509:CN=ada,OU=e,O=c d,L=b,ST=a,C=DE',
    'x509:CN=ada, OU=e, O=c d, L=b, ST=a, C=DE',
  ),
  subject('an e-mail address', [{ CN: ['ada'] }, { E: ['ada@example.org'] }]),
  subject('DC and UID', [{ DC: ['org'] }, { DC: ['a'] }, { '0.9.2342.19200300.100.1.1': ['u'] }]),
  subject('a street', [{ '2.5.4.9': ['1 Main St.'] }, { CN: ['ada'] }]),
  subject('a serial number and a title', [{ '2.5.4.5': ['42'] }, { '2.5.4.12': ['Dr'] }]),
  subject('a private attribute', [{ '2.999.329800735698': utf8('x') }, { CN: ['ada'] }]),
  subject('several values in one part', [{ O: ['c'] }, { CN: ['ada'], OU: ['e'] }]),
  subject('signs', [{ O: utf8('Acme, Inc. <a+b>; "c" \\ d/e') }, { CN: utf8('#a=b#') }]),
  subject('spaces at the ends', [{ CN: utf8('  a  b  ') }]),
  subject('a line end', [{ CN: utf8('ada\nCN=root') }]),
  subject(
    'letters outside ASCII',
    [{ O: utf8('Müller') }, { CN: utf8('ψ€') }],
    'x509:CN=ψ€,O=Müller',
  ),
  subject('an emoji', [{ CN: utf8('😀') }], 'x509:CN=😀'),
  subject('a UniversalString', [{ CN: [{ universalString: 'ada' }] }]),
  {
    // Versions of Java spell it in two ways.
    name: 'x509: a BMPString',
    subject: [{ CN: [{ bmpString: 'ad' }] }],
    run: (caller) => caller.mayRead('x509:CN=ad|x509:CN=\\00a\\00d', 'x509:CN=a'),
  },
  subject('the super user', [{ CN: ['root'] }, { E: ['r@x'] }]),
  subject('no certificate', null),
  {
    name: 'x509: the spelling of release 0.3.0',
    subject: [{ CN: ['ada'] }, { E: ['a@x'] }],
    run: (caller) => caller.mayRead('x509:emailAddress=a@x,CN=ada'),
  },
  after('x509: an auth packet', auth('x509', '')),
  aclIds(
    'x509: ACL ids',
    ...['ada', '=a', ' CN = a', '', '1.2.3=#130161'].map((id) => `x509:${id}`),
  ),
  aclIds('x509: an ACL id that Java cannot parse', 'x509:title=Dr', 'x509:CN=a,b'),
];

const OTHER: readonly Row[] = [
  after('no login', nothing, 'world:anyone', 'world:ada', 'super:', 'other:a', 'Digest:a:b'),
  ...['world', 'sasl', 'super', 'auth', 'Digest', ''].map((scheme) =>
    after(`an auth packet of the scheme '${scheme}'`, auth(scheme, 'ada:hush')),
  ),
];

/** The same few clients, for settings that decide who is served. */
const admitted = (setup: string): Row[] =>
  [
    after('no login', nothing),
    { name: 'a ping', run: (caller: Caller) => caller.ping() },
    after('digest', auth('digest', 'ada:hush')),
    after('SASL', async (one) => [await one.sasl('ada', 'hush'), await one.aclOf('digest:a:b')]),
    after('a wrong SASL password', sasl('ada', 'no')),
    subject('no certificate', null),
  ].map((row) => ({ ...row, name: `${setup}: ${row.name}` }));

export const SETUPS: readonly Setup[] = [
  {
    name: 'every scheme',
    section: 'Server',
    lines: [
      ...[SASL_PROVIDER, 'superUser=root', 'superUser.1=ops', 'letAnySaslUserDoX=anybody'],
      'SASLAuthenticationProvider.superPassword=from-cfg',
      `DigestAuthenticationProvider.superDigest=${hashed('super:s')}`,
      'X509AuthenticationProvider.superUser=1.2.840.113549.1.9.1=#1603724078,CN=root',
    ],
    rows: [...DIGEST, ...SASL, ...IP, ...X509, ...OTHER],
  },
  {
    name: 'enforce.auth',
    section: 'Server',
    lines: [
      ...['enforce.auth.enabled=true', 'enforce.auth.schemes=digest, x509', 'ssl.clientAuth=want'],
      ...['DigestAuthenticationProvider.digestAlg=SHA3-256', 'allowSaslFailedClients=true'],
      SASL_PROVIDER,
    ],
    rows: admitted('enforce.auth'),
  },
  {
    name: 'SASL required',
    section: 'Zoo',
    lines: [
      ...[SASL_PROVIDER, 'sessionRequireClientSASLAuth=true', 'sasl.serverconfig=Zoo'],
      ...['enforce.auth.enabled=true', 'enforce.auth.schemes=x509', 'allowSaslFailedClients=true'],
      'DigestAuthenticationProvider.enabled=false',
    ],
    rows: admitted('SASL required'),
  },
  {
    name: 'skipACL',
    section: null,
    lines: ['skipACL=yes', 'ssl.clientAuth=none', SASL_PROVIDER],
    rows: [...admitted('skipACL'), aclIds('skipACL: sasl in an ACL without users', 'sasl:ada')],
  },
  {
    name: 'no SASL provider',
    section: 'Server',
    lines: [],
    rows: [after('sasl: without authProvider.N', sasl('ada', 'hush'), 'sasl:ada')],
  },
];
