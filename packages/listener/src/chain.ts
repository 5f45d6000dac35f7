import { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { checkServerIdentity, type DetailedPeerCertificate, type PeerCertificate } from 'node:tls';
import { certificateFields, elementsOf, sequenceOf, TAG } from './der.ts';

const CHAIN_LENGTH_MAX = 16;
const USAGES = { serverAuth: '1.3.6.1.5.5.7.3.1', clientAuth: '1.3.6.1.5.5.7.3.2' } as const;

/** A certificate without an extended key usage is good for any. */
export function allows(certificate: PeerCertificate, usage: keyof typeof USAGES): boolean {
  return certificate.ext_key_usage?.includes(USAGES[usage]) ?? true;
}

/** The object identifier 2.5.29.15. */
const KEY_USAGE = '551d0f';
const SIGNATURE_OR_AGREEMENT = 0x88;

/** The first eight bits of the key usage. Undefined without that extension, or for invalid DER. */
function keyUsageOf(certificate: Buffer): number | undefined {
  try {
    const usage = certificateFields(certificate)
      .filter(({ tag }) => tag === TAG.certificateExtensions)
      .flatMap(({ content }) => sequenceOf(elementsOf(content)[0]).map(sequenceOf))
      .find(([id]) => id?.content.toString('hex') === KEY_USAGE);
    // A bit string begins with the count of its unused bits.
    return usage && (elementsOf(usage.at(-1)!.content)[0]!.content[1] ?? 0);
  } catch {
    return undefined;
  }
}

/** Why OpenSSL rejects this as a client certificate, although etcd may accept it. */
export function clientUsageFault(certificate: PeerCertificate): string | undefined {
  if (!allows(certificate, 'clientAuth')) return 'its extended key usage lacks clientAuth';
  const maySign = ((keyUsageOf(certificate.raw) ?? 0xff) & SIGNATURE_OR_AGREEMENT) !== 0;
  return maySign ? undefined : 'its key usage lacks digitalSignature';
}

/**
 * Without DNS names, Node.js treats the common name as a host name. Allow that only for server
 * certificates: a client's common name may look like a host name.
 */
export function namesHost(certificate: PeerCertificate, host: string): boolean {
  // Node.js ignores a wildcard above a single label, such as `*.lockstep` for a Kubernetes service.
  const wildcard = isIP(host) ? undefined : /^[^.]+(\.[^.]+)$/.exec(host.toLowerCase())?.[1];
  const names = certificate.subjectaltname?.toLowerCase().split(', ');
  if (wildcard !== undefined && names?.includes(`dns:*${wildcard}`)) return true;
  const named = allows(certificate, 'serverAuth') ? certificate : { ...certificate, subject: {} };
  return checkServerIdentity(host, named as PeerCertificate) === undefined;
}

/** Whether `namesHost` holds for some host. */
export function namesAnyHost(certificate: PeerCertificate): boolean {
  const hasNames = /(^|, )(DNS|IP Address):/.test(certificate.subjectaltname ?? '');
  return hasNames || allows(certificate, 'serverAuth');
}

/** The certificate and its issuers. Node.js links them by name, so the other side chooses them. */
export function presentedChain(leaf: PeerCertificate): PeerCertificate[] {
  const chain = [leaf];
  for (let last = leaf; chain.length < CHAIN_LENGTH_MAX; chain.push(last)) {
    last = (last as DetailedPeerCertificate).issuerCertificate;
    if (last?.raw === undefined || chain.includes(last)) break;
  }
  return chain;
}

/**
 * The certificate and all its issuers, verified by signature. Undefined if the chain reaches no
 * trusted CA: the other side may have replaced an issuer with another of the same name.
 */
export function provenChain(
  leaf: PeerCertificate,
  trusted: readonly X509Certificate[],
  others: readonly X509Certificate[] = [],
): X509Certificate[] | undefined {
  const [first, ...presented] = presentedChain(leaf).map(({ raw }) => new X509Certificate(raw));
  const isCurrent = (ca: X509Certificate): boolean => ca.ca && Date.parse(ca.validTo) > Date.now();
  const pool = [...trusted, ...[...presented, ...others].filter(isCurrent)];
  const found = new Map([[first!.fingerprint256, first!]]);
  for (const certificate of found.values()) {
    for (const ca of pool) {
      if (!found.has(ca.fingerprint256) && isIssuedBy(certificate, ca)) {
        found.set(ca.fingerprint256, ca);
      }
    }
  }
  return trusted.some((ca) => found.has(ca.fingerprint256)) ? [...found.values()] : undefined;
}

export function isIssuedBy(certificate: X509Certificate, ca: X509Certificate): boolean {
  return certificate.checkIssued(ca) && certificate.verify(ca.publicKey);
}

export function hasSameKey(one: X509Certificate, other: X509Certificate): boolean {
  const [a, b] = [one.publicKey, other.publicKey];
  return a.asymmetricKeyType === b.asymmetricKeyType && a.equals(b);
}
