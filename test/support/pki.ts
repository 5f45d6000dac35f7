// Certificates of every shape, good and bad. `certificates.ts` has those that Lockstep issues.
import 'reflect-metadata';
import { KeyObject, randomBytes, webcrypto } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as x509 from '@peculiar/x509';

export const DAY_MS = 86_400_000;

const rsa = (modulusLength: number) => ({
  name: 'RSASSA-PKCS1-v1_5',
  modulusLength,
  publicExponent: new Uint8Array([1, 0, 1]),
  hash: 'SHA-256',
});

const KEYS = {
  'P-256': { name: 'ECDSA', namedCurve: 'P-256' },
  'P-384': { name: 'ECDSA', namedCurve: 'P-384' },
  'P-521': { name: 'ECDSA', namedCurve: 'P-521' },
  Ed25519: { name: 'Ed25519' },
  'RSA-1024': rsa(1024),
  'RSA-2048': rsa(2048),
} as const;

const USAGES = {
  server: x509.ExtendedKeyUsage.serverAuth,
  client: x509.ExtendedKeyUsage.clientAuth,
  email: x509.ExtendedKeyUsage.emailProtection,
  any: '2.5.29.37.0',
} as const;

export interface Shape {
  /** Left out: self-signed. */
  readonly issuer?: Issued | undefined;
  readonly isCa?: boolean;
  readonly pathLength?: number;
  readonly hosts?: readonly string[];
  /** Left out: no extended key usage. */
  readonly usages?: readonly (keyof typeof USAGES)[];
  readonly keyUsage?: x509.KeyUsageFlags;
  readonly keyType?: keyof typeof KEYS;
  /** Takes that certificate's key. */
  readonly keyOf?: Issued;
  readonly hash?: string;
  readonly serial?: string;
  /** In ms from now. */
  readonly from?: number;
  readonly to?: number;
  readonly extensions?: readonly x509.Extension[];
}

export interface Issued {
  readonly certificate: x509.X509Certificate;
  readonly keys: webcrypto.CryptoKeyPair;
  /** PEM of this certificate alone. */
  readonly pem: string;
  /** PEM of this certificate and its issuers, without the root. */
  readonly cert: string;
  readonly key: string;
}

export async function issue(name: string, shape: Shape = {}): Promise<Issued> {
  const { issuer, isCa = false, hosts = [], usages, keyUsage, from = -DAY_MS } = shape;
  const algorithm = KEYS[shape.keyType ?? 'P-256'];
  const keys =
    shape.keyOf?.keys ??
    ((await webcrypto.subtle.generateKey(algorithm, true, [
      'sign',
      'verify',
    ])) as webcrypto.CryptoKeyPair);
  const { privateKey: signingKey } = issuer?.keys ?? keys;
  const names = hosts.map((value) => ({ type: isIP(value) ? 'ip' : 'dns', value }) as const);
  const certificate = await x509.X509CertificateGenerator.create({
    serialNumber: shape.serial ?? `01${randomBytes(8).toString('hex')}`,
    subject: [{ CN: [name] }],
    issuer: issuer?.certificate.subjectName ?? [{ CN: [name] }],
    publicKey: keys.publicKey,
    signingKey,
    signingAlgorithm: { ...signingKey.algorithm, hash: shape.hash ?? 'SHA-256' },
    notBefore: new Date(Date.now() + from),
    notAfter: new Date(Date.now() + (shape.to ?? 365 * DAY_MS)),
    extensions: [
      new x509.BasicConstraintsExtension(isCa, shape.pathLength, true),
      ...(keyUsage === undefined ? [] : [new x509.KeyUsagesExtension(keyUsage, true)]),
      ...(usages ? [new x509.ExtendedKeyUsageExtension(usages.map((one) => USAGES[one]))] : []),
      ...(names.length > 0 ? [new x509.SubjectAlternativeNameExtension(names)] : []),
      ...(shape.extensions ?? []),
    ],
  });
  const pem = `${certificate.toString('pem')}\n`;
  const isUnderRoot = issuer?.certificate.subject === issuer?.certificate.issuer;
  const key = KeyObject.from(keys.privateKey).export({ type: 'pkcs8', format: 'pem' }).toString();
  return { certificate, keys, pem, cert: isUnderRoot ? pem : pem + issuer!.cert, key };
}

/** A revocation list in DER, whose next update is due in `dueMs`. */
export async function revocationList(
  issuer: Issued,
  revoked: readonly Issued[],
  dueMs: number = 60 * DAY_MS,
): Promise<Buffer> {
  const list = await x509.X509CrlGenerator.create({
    issuer: issuer.certificate.subjectName,
    signingKey: issuer.keys.privateKey,
    signingAlgorithm: { name: 'ECDSA', hash: 'SHA-256' },
    entries: revoked.map(({ certificate: { serialNumber } }) => ({
      serialNumber,
      revocationDate: new Date(),
      reason: x509.X509CrlReason.keyCompromise,
    })),
    extensions: [await x509.AuthorityKeyIdentifierExtension.create(issuer.keys.publicKey)],
    thisUpdate: new Date(Date.now() - 10 * DAY_MS),
    nextUpdate: new Date(Date.now() + dueMs),
  });
  return Buffer.from(list.rawData);
}

export const listAsPem = (der: Buffer): string =>
  `${x509.PemConverter.encode(new Uint8Array(der), 'X509 CRL')}\n`;

/** A temporary directory for files that a server reads. */
export class Scratch {
  readonly directory = mkdtempSync(join(tmpdir(), 'lockstep-pki-'));
  #count = 0;

  /** Returns the path of a new file. */
  file(content: string | Uint8Array): string {
    const path = join(this.directory, `${++this.#count}.pem`);
    writeFileSync(path, content);
    return path;
  }

  remove(): void {
    rmSync(this.directory, { recursive: true, force: true });
  }
}
