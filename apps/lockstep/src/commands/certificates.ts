import 'reflect-metadata';
import { createPrivateKey, KeyObject, webcrypto } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { join } from 'node:path';
import {
  AuthorityKeyIdentifierExtension,
  BasicConstraintsExtension,
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  type Extension,
  KeyUsageFlags,
  KeyUsagesExtension,
  SubjectAlternativeNameExtension,
  SubjectKeyIdentifierExtension,
  X509Certificate,
  X509CertificateGenerator,
} from '@peculiar/x509';

const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
const DAY_MS = 86_400_000;
const CA_DAYS = 3650;
const DAYS = 365;

interface Authority {
  readonly certificate: X509Certificate;
  readonly key: webcrypto.CryptoKey;
}

/** The files of one certificate, in PEM. */
export interface CertificateFiles {
  readonly cert: string;
  readonly key: string;
}

/**
 * A certificate authority of one's own: `ca.pem` and `ca-key.pem` in a directory, taken as they are
 * when they are there.
 */
export async function openAuthority(directory: string): Promise<Authority> {
  const files = filesOf(directory, 'ca');
  if (existsSync(files.cert)) {
    const key = createPrivateKey(readFileSync(files.key)).export({ type: 'pkcs8', format: 'der' });
    return {
      certificate: new X509Certificate(readFileSync(files.cert, 'utf8')),
      key: await webcrypto.subtle.importKey('pkcs8', key, ALGORITHM, false, ['sign']),
    };
  }
  mkdirSync(directory, { recursive: true });
  const keys = await newKeys();
  const certificate = await X509CertificateGenerator.createSelfSigned({
    name: [{ CN: ['Lockstep trial CA'] }],
    keys,
    signingAlgorithm: ALGORITHM,
    ...validFor(CA_DAYS),
    extensions: [
      new BasicConstraintsExtension(true, 0, true),
      new KeyUsagesExtension(KeyUsageFlags.keyCertSign | KeyUsageFlags.cRLSign, true),
      await SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  write(files, certificate, keys);
  return { certificate, key: keys.privateKey };
}

/**
 * Writes `NAME.pem` and `NAME-key.pem`: a certificate for that common name, for clients, and with
 * hosts for servers there as well.
 */
export async function issueCertificate(
  directory: string,
  authority: Authority,
  name: string,
  hosts: readonly string[] = [],
): Promise<CertificateFiles> {
  const keys = await newKeys();
  const extensions: Extension[] = [
    new KeyUsagesExtension(KeyUsageFlags.digitalSignature, true),
    await AuthorityKeyIdentifierExtension.create(authority.certificate),
    new ExtendedKeyUsageExtension([
      ...(hosts.length > 0 ? [ExtendedKeyUsage.serverAuth] : []),
      ExtendedKeyUsage.clientAuth,
    ]),
  ];
  if (hosts.length > 0) {
    const names = hosts.map((host) => ({ type: isIP(host) ? 'ip' : 'dns', value: host }) as const);
    extensions.push(new SubjectAlternativeNameExtension(names));
  }
  const certificate = await X509CertificateGenerator.create({
    subject: [{ CN: [name] }],
    issuer: authority.certificate.subjectName,
    publicKey: keys.publicKey,
    signingKey: authority.key,
    signingAlgorithm: ALGORITHM,
    ...validFor(DAYS),
    extensions,
  });
  const files = filesOf(directory, name);
  write(files, certificate, keys);
  return files;
}

const filesOf = (directory: string, name: string): CertificateFiles => ({
  cert: join(directory, `${name}.pem`),
  key: join(directory, `${name}-key.pem`),
});

const newKeys = (): Promise<webcrypto.CryptoKeyPair> =>
  webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);

/** From a day ago: clocks differ. */
function validFor(days: number): { notBefore: Date; notAfter: Date } {
  const now = Date.now();
  return { notBefore: new Date(now - DAY_MS), notAfter: new Date(now + days * DAY_MS) };
}

function write(
  files: CertificateFiles,
  certificate: X509Certificate,
  keys: webcrypto.CryptoKeyPair,
): void {
  const key = KeyObject.from(keys.privateKey).export({ type: 'pkcs8', format: 'pem' });
  writeFileSync(files.key, key, { mode: 0o600 });
  writeFileSync(files.cert, `${certificate.toString('pem')}\n`);
}
