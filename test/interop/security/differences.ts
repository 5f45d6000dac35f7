/**
 * Where Lockstep knowingly answers otherwise than the original does, by the name of the row in
 * the table that shows it. A table's test fails on a difference that is not listed here, and on
 * a listed one that no longer differs.
 */

import { refusesShortKeys } from './short-keys.ts';

const ONLY_DER = 'etcd reads one list in DER, and with any other file refuses everyone.';
const NOT_A_MEMBER =
  "A certificate that may be a client's must name a member's host. etcd takes it for a member's.";

/** Rows of the table of certificate situations, which runs against etcd. */
export const CERTIFICATES: Readonly<Record<string, string>> = {
  // Lockstep is stricter. docs/operations/tls.md says so.
  'name: no host': NOT_A_MEMBER,
  "peer CA of its own: a client's certificate": NOT_A_MEMBER,
  '--peer-skip-client-san-verification': NOT_A_MEMBER,
  'usage: anyExtendedKeyUsage only': 'OpenSSL requires clientAuth by name.',
  'usage: no digitalSignature': 'OpenSSL checks the key usage. Go ignores it.',
  ...(refusesShortKeys && { 'key: RSA 1024': 'This Node.js requires 2,048 bits.' }),
  'outgoing: revoked': 'A revoked member gets no data. etcd checks incoming connections only.',
  'handshake: one byte a second': "On etcd's peer port, each byte extends the deadline.",
  'resumption: TLS 1.3': 'The peer port needs the whole chain, which a resumed session lacks.',
  '--peer-cert-file without a CA file': 'etcd then takes anyone for a member.',
  '--auto-tls': 'Certificates that nobody can verify authenticate nobody.',
  '--client-cert-auth without a CA file': "etcd starts, and trusts the system's CAs.",
  'revocation: file without a list': 'etcd starts, and refuses everyone.',

  // Lockstep accepts more.
  'peer CA of its own: another host':
    'A CA for members only is proof enough. etcd compares the source address, which NAT changes.',
  "allowed host: a server's common name": 'Node.js takes it for a host if there is no DNS name.',
  'allowed name and allowed host': 'A certificate must pass both lists. etcd takes only one.',
  'revocation: same serial number from another CA': 'etcd ignores who issued the list.',
  'revocation: two lists in PEM, valid client': ONLY_DER,
  'revocation: PEM, of the issuing CA only': ONLY_DER,
  'revocation: PEM, past nextUpdate': ONLY_DER,
  'CA file: byte order mark': 'Editors on Windows write one. etcd skips the first certificate.',
  'CA file: replaced while running': 'etcd reads CA files only at the start.',
  'server: emptied while running': 'The previous certificate stays in use. etcd refuses everyone.',
};

/** Rows of the table of identities and JAAS files, which runs against ZooKeeper. */
export const ZOOKEEPER_IDENTITIES: Readonly<Record<string, string>> = {
  // Lockstep is stricter.
  'ip: a sign or four digits in a number':
    'A new ACL with it is refused. A restore or an import warns of the nodes that have one.',
  'JAAS: a section in lower case':
    'ZooKeeper starts without SASL, and every login fails. Lockstep refuses to start and says why.',
  'JAAS: an empty section': 'As for a section in lower case.',
  'Kerberos: a principal without a rule asks for another id':
    'ZooKeeper grants that id, even that of a super user. Lockstep refuses the login.',
  'JAAS: Kerberos': 'Its module names no keytab. Java reads the file, and fails only at the login.',

  // Lockstep accepts more, and gives no client the rights of another.
  "digest: the hash of another JVM's charset":
    'Restored ACLs may have been written by a JVM that read the password as ASCII or Latin-1.',
  'sasl: a digest-uri with a host': 'The password is proven all the same, and 0.3.0 accepts it.',
  'sasl: without authProvider.N': 'A JAAS file is enough to enable the scheme sasl in ACLs.',
  'ip: IPv6 with a dotted end': 'It is a valid IPv6 address.',
  'x509: the spelling of release 0.3.0': "ACLs that 0.3.0 wrote in OpenSSL's spelling must match.",
  'x509: an ACL id that Java cannot parse': "An id is only checked to begin with 'NAME='.",
  'x509: an emoji': 'ZooKeeper sends it as two surrogates, which no client reads back as UTF-8.',
  'JAAS: a user in a line that begins with #': 'The line is a comment, as in 0.3.0.',
  'JAAS: an unknown property in another section': "Only the users' passwords are expanded.",
  'JAAS: UTF-8 with a byte order mark': "The JDK takes the mark for part of the section's name.",
  'JAAS: UTF-16': 'Every settings file may be UTF-16.',
  'JAAS: Latin-1': 'The JDK accepts the file with a password that does not work.',
};
