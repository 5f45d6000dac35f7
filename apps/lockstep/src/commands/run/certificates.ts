import 'reflect-metadata';
import { createPrivateKey, createPublicKey, KeyObject, webcrypto } from 'node:crypto';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { join } from 'node:path';
import { decodeText } from '@lockstep/listener';
import { makeDurableDirectory, syncName } from '@lockstep/storage';
import {
  AuthorityKeyIdentifierExtension,
  BasicConstraintsExtension,
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  type Extension,
  KeyUsageFlags,
  KeyUsagesExtension,
  type PublicKey,
  SubjectAlternativeNameExtension,
  SubjectKeyIdentifierExtension,
  X509Certificate,
  X509CertificateGenerator,
} from '@peculiar/x509';
import { replaceFile } from '../replace-file.ts';

const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
const DAY_MS = 86_400_000;
const CA_DAYS = 3650;
const DAYS = 365;

export interface Authority {
  readonly certificate: X509Certificate;
  readonly key: webcrypto.CryptoKey;
}

/** Paths of a PEM certificate and its key. */
export interface CertificateFiles {
  readonly cert: string;
  readonly key: string;
}

/** A certificate and its private key, as PEM text. */
export interface KeyedCertificate {
  readonly certPem: string;
  readonly keyPem: string;
}

/** A certificate with hosts is for servers and clients; one without is for clients only. */
export interface Subject {
  readonly name: string;
  readonly hosts: readonly string[];
}

export async function createAuthority(name: string): Promise<Authority & KeyedCertificate> {
  const keys = await newKeys();
  const certificate = await X509CertificateGenerator.createSelfSigned({
    name: [{ CN: [name] }],
    keys,
    signingAlgorithm: ALGORITHM,
    ...validFor(CA_DAYS),
    extensions: [
      new BasicConstraintsExtension(true, 0, true),
      new KeyUsagesExtension(KeyUsageFlags.keyCertSign | KeyUsageFlags.cRLSign, true),
      await SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return { certificate, key: keys.privateKey, certPem: pemOf(certificate), keyPem: keyPemOf(keys) };
}

const readText = (file: string): string => decodeText(readFileSync(file));

/** Throws unless the files hold a CA that can sign today. */
export async function readAuthority(files: CertificateFiles): Promise<Authority> {
  const [certPem, keyPem] = [readText(files.cert), readText(files.key)];
  try {
    const privateKey = createPrivateKey(keyPem);
    const certificate = new X509Certificate(certPem);
    const publicKey = createPublicKey(privateKey).export({ type: 'spki', format: 'der' });
    if (!publicKey.equals(Buffer.from(certificate.publicKey.rawData))) {
      throw new Error('the key belongs to another certificate');
    }
    if (certificate.notAfter.getTime() < Date.now()) throw new Error('the CA has expired');
    const der = privateKey.export({ type: 'pkcs8', format: 'der' });
    const key = await webcrypto.subtle.importKey('pkcs8', der, ALGORITHM, false, ['sign']);
    return { certificate, key };
  } catch (error) {
    throw new Error(`${files.cert} and ${files.key} cannot sign: ${(error as Error).message}`);
  }
}

export async function createCertificate(
  authority: Authority,
  subject: Subject,
  days = DAYS,
): Promise<KeyedCertificate> {
  const keys = await newKeys();
  return { certPem: await sign(authority, subject, keys.publicKey, days), keyPem: keyPemOf(keys) };
}

/** Keeps the names, key and, by default, lifetime. Throws unless this CA signed the certificate. */
export async function renewCertificate(
  authority: Authority,
  file: string,
  days?: number,
): Promise<string> {
  const certificate = readCertificate(file);
  const { publicKey } = authority.certificate;
  if (!(await certificate.verify({ publicKey, signatureOnly: true }))) {
    throw new Error(`${file} was signed by another CA, so it cannot be renewed here`);
  }
  const formerDays =
    (certificate.notAfter.getTime() - certificate.notBefore.getTime()) / DAY_MS - 1;
  return sign(authority, subjectOf(certificate), certificate.publicKey, days ?? formerDays);
}

export function readCertificate(file: string): X509Certificate {
  const text = readText(file);
  try {
    return new X509Certificate(text);
  } catch {
    throw new Error(`${file} contains no PEM certificate`);
  }
}

export function subjectOf(certificate: X509Certificate): Subject {
  const names = certificate.getExtension(SubjectAlternativeNameExtension)?.names.items ?? [];
  const [name = ''] = certificate.subjectName.getField('CN');
  return { name, hosts: names.map(({ value }) => value) };
}

/** The CA in `ca.pem` and `ca-key.pem` of a directory. Creates it if it is not there. */
export async function openAuthority(directory: string): Promise<Authority> {
  const files = filesOf(directory, 'ca');
  if (existsSync(files.cert)) return readAuthority(files);
  makeDurableDirectory(directory);
  const authority = await createAuthority('Lockstep trial CA');
  write(files, authority);
  return authority;
}

/** Writes `NAME.pem` and `NAME-key.pem`. */
export async function issueCertificate(
  directory: string,
  authority: Authority,
  name: string,
  hosts: readonly string[] = [],
): Promise<CertificateFiles> {
  const files = filesOf(directory, name);
  write(files, await createCertificate(authority, { name, hosts }));
  return files;
}

export const filesOf = (directory: string, name: string): CertificateFiles => ({
  cert: join(directory, `${name}.pem`),
  key: join(directory, `${name}-key.pem`),
});

async function sign(
  authority: Authority,
  { name, hosts }: Subject,
  publicKey: PublicKey | webcrypto.CryptoKey,
  days: number,
): Promise<string> {
  const extensions: Extension[] = [
    new KeyUsagesExtension(KeyUsageFlags.digitalSignature, true),
    // Strict verifiers, such as Python's, need the id of the CA's key.
    await AuthorityKeyIdentifierExtension.create(authority.certificate.publicKey),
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
    publicKey,
    signingKey: authority.key,
    signingAlgorithm: ALGORITHM,
    ...validFor(days),
    extensions,
  });
  return pemOf(certificate);
}

const newKeys = (): Promise<webcrypto.CryptoKeyPair> =>
  webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);

/** Starts a day early to allow for clock skew. */
function validFor(days: number): { notBefore: Date; notAfter: Date } {
  const now = Date.now();
  return { notBefore: new Date(now - DAY_MS), notAfter: new Date(now + days * DAY_MS) };
}

const pemOf = (certificate: X509Certificate): string => `${certificate.toString('pem')}\n`;

const keyPemOf = ({ privateKey }: webcrypto.CryptoKeyPair): string =>
  KeyObject.from(privateKey).export({ type: 'pkcs8', format: 'pem' }).toString();

function write(files: CertificateFiles, { certPem, keyPem }: KeyedCertificate): void {
  // A crash must not leave a certificate beside another key.
  rmSync(files.cert, { force: true });
  syncName(files.cert);
  writeFileSync(files.key, keyPem, { mode: 0o600, flush: true });
  syncName(files.key);
  replaceFile(files.cert, certPem, 0o666);
}
