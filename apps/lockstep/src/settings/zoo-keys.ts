// Warnings about the keys of a zoo.cfg that Lockstep does not read.
import type { JavaProperties } from './java-properties.ts';
import { suggestion } from './suggestion.ts';

/** Keys that need no warning: they tune ZooKeeper's own files, sessions, threads and elections. */
const MEANINGLESS = new RegExp(
  `^(${[
    ...['autopurge', 'snap', 'preAllocSize', 'fsync', 'forceSync', 'digest\\.', 'dataLogDir'],
    ...['initLimit', 'syncLimit', 'electionAlg', 'peerType', 'leaderServes', 'syncEnabled'],
    ...['observerMasterPort', 'connectToLearnerMasterLimit', 'quorum.cnxn', 'localSessions'],
    ...['serverCnxnFactory', 'nio', 'commitProcessor', 'clientPortListenBacklog'],
    ...['closeSessionTxn', 'audit', 'extendedTypesEnabled', 'maxResponseCacheSize'],
    ...['admin.commandURL', 'metricsProvider', 'authProvider'],
    // A member gets no tickets, so it renews none and asks no KDC.
    ...['jaasLoginRenew', 'java.security.krb5.kdc'],
  ].join('|')})`,
);

/** Features that Lockstep lacks, by the `key=value` that turns one on, and what happens instead. */
const LACKING: readonly (readonly [setting: RegExp, note: string])[] = [
  [/^(group|weight)\./, 'hierarchical quorums are not supported; a simple majority decides'],
  [/^oraclePath=/, 'an oracle is not supported; a simple majority decides'],
  [
    /^quorum\.auth\.enableSasl=true$/i,
    'SASL between servers is not supported; authenticate members with sslQuorum=true, ' +
      'ssl.quorum.keyStore.location and ssl.quorum.trustStore.location, or with --peer-cert-file',
  ],
  [/^portUnification=true$/i, 'the peer port accepts either TLS or plain connections, not both'],
  [/^ssl\.quorum\.clientAuth=(want|none)$/i, 'members always present a certificate to each other'],
  [
    /^ssl\.quorum\.hostnameVerification=false$/i,
    "a member's certificate must still name the host of its server line",
  ],
  [
    /^ssl\.quorum\.(crl|ocsp)=true$/i,
    'revocation is not checked online; name a revocation list with --peer-crl-file',
  ],
  [
    /^client\.portUnification=true$/i,
    'one port for plain and TLS clients is not supported; TLS clients need secureClientPort',
  ],
  [
    /^authProvider\.[^=]*=(?!org\.apache\.zookeeper\.server\.auth\.(SASL|X509|Digest|IP))/,
    'custom authentication providers are not supported',
  ],
  [/^ssl\.authProvider=(?!x509$)/, 'custom authentication providers are not supported'],
  [
    /^ssl\.(crl|ocsp)=true$/i,
    'revocation is not checked online; name a revocation list with --client-crl-file',
  ],
  [/^ssl\.(quorum\.)?ciphersuites=/, 'it has no effect; use --cipher-suites'],
  [
    /^ssl\.clientHostnameVerification=true$/i,
    "a client's certificate is not compared with its address; see --client-cert-allowed-hostname",
  ],
  [
    /^admin\.(needClientAuth|forceHttps)=true$/i,
    'AdminServer has no TLS and asks for no certificate, unless --tls-only is set',
  ],
  [
    /^requireClientAuthScheme=/,
    'ZooKeeper ignores it too; to require a login, set sessionRequireClientSASLAuth=true',
  ],
];

/** Keys that end in a number or name of the operator's choice. */
const FAMILIES = ['server', 'authProvider', 'superUser'];
/** ZooKeeper's own keys that resemble one that Lockstep reads. */
const LOOKALIKE = /^(observer|ssl\.quorum)\./;

/** The key that `key` is probably a misspelling of. */
function meantBy(key: string, known: readonly string[]): string | undefined {
  if (LOOKALIKE.test(key)) return undefined;
  const bare = key.replace(/^(-D)?(zookeeper\.)?/i, '');
  const [, family = '', member] =
    /^([a-z]+)[._-]?(\d+)$/i.exec(bare) ?? /^(\w+)\.(\w+)$/.exec(bare) ?? [];
  const meantFamily = suggestion(family, FAMILIES);
  const meant = suggestion(bare, known);
  const best = meantFamily === undefined ? meant : `${meantFamily}.${member}`;
  return best === key ? undefined : best;
}

export interface UnreadKeys {
  readonly notes: readonly string[];
  readonly misspelt: readonly { readonly key: string; readonly meant: string }[];
}

/** Call it after all keys have been read. */
export function unreadKeys(file: JavaProperties): UnreadKeys {
  const notes: string[] = [];
  const misspelt: { key: string; meant: string }[] = [];
  const unknown: string[] = [];
  for (const key of file.keysNotAsked()) {
    const lacking = LACKING.find(([setting]) => setting.test(`${key}=${file.peek(key)}`));
    const meant = meantBy(key, file.keysAsked());
    if (lacking !== undefined) notes.push(`${file.originOf(key)}: ${lacking[1]}.`);
    else if (meant !== undefined) misspelt.push({ key, meant });
    else if (!MEANINGLESS.test(key)) unknown.push(key);
  }
  if (unknown.length > 0) {
    notes.push(`${file.path}: these keys have no effect: ${unknown.join(', ')}`);
  }
  return { notes, misspelt };
}
