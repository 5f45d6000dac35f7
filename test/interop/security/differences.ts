/**
 * Where Lockstep knowingly answers otherwise than the original does, by the name of the row in
 * the table that shows it. A table's test fails on a difference that is not listed here, and on
 * a listed one that no longer differs.
 */

/** Rows of the table of certificate situations, which runs against etcd. */
export const CERTIFICATES: Readonly<Record<string, string>> = {};

/** Rows of the table of identities and JAAS files, which runs against ZooKeeper. */
export const ZOOKEEPER_IDENTITIES: Readonly<Record<string, string>> = {
  // Lockstep is stricter.
  'ip: a sign or four digits in a number':
    'A new ACL with it is refused. A restore or an import warns of the nodes that have one.',
  'JAAS: a section in lower case':
    'ZooKeeper starts without SASL, and every login fails. Lockstep refuses to start and says why.',
  'JAAS: an empty section': 'As for a section in lower case.',
  'JAAS: Kerberos': 'Lockstep has no GSSAPI, so it refuses to start and says why.',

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
  'JAAS: Latin-1': 'The JDK replaces each letter outside ASCII, so the password does not work.',
};
