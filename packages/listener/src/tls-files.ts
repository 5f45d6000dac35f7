// Reads the files of one set of credentials, and says which of them is wrong.
import type { X509Certificate } from 'node:crypto';
import { createSecureContext } from 'node:tls';
import { type Certificates, parseCertificates, parsePrivateKey } from './pem.ts';
import { parseRevocationLists, type RevocationList } from './revocation-list.ts';
import { readSettingFile } from './setting-file.ts';

export interface TlsPaths {
  readonly certFile: string;
  readonly keyFile: string;
  /** Presented on outgoing connections, in place of `certFile`. */
  readonly clientCertFile?: string | undefined;
  readonly clientKeyFile?: string | undefined;
  /** The CAs that sign the other side's certificates. If omitted, clients need no certificate. */
  readonly trustedCaFile?: string | undefined;
  /** The CAs that issue admin certificates. They are trusted for clients too. */
  readonly adminCaFile?: string | undefined;
  /** Certificate revocation lists, in PEM or DER. */
  readonly revokedFile?: string | undefined;
  /** For the files above that are not PEM. */
  readonly containers?: Readonly<Partial<Record<TlsFile, TlsContainer>>> | undefined;
}

export type TlsFile = Exclude<keyof TlsPaths, 'containers'>;

/** Opens a file of another format, such as a Java key store. */
export interface TlsContainer {
  /** Such as the file with its password. A change of one causes a reload too. */
  readonly otherFiles: readonly string[];
  /** Throws an error whose message continues a sentence about the file. */
  toPem(bytes: Buffer): Buffer;
}

export const TLS_FILES: readonly TlsFile[] = [
  'certFile',
  'keyFile',
  'clientCertFile',
  'clientKeyFile',
  'trustedCaFile',
  'adminCaFile',
  'revokedFile',
];

export class TlsFileError extends Error {
  readonly file: TlsFile;
  /** Continues a sentence about the file. */
  readonly problem: string;

  constructor(paths: TlsPaths, file: TlsFile, problem: string) {
    super(`${paths[file]} ${problem}`);
    this.file = file;
    this.problem = problem;
  }
}

/** A certificate, its issuers and its key. */
export interface KeyPair {
  readonly chain: readonly X509Certificate[];
  readonly pem: { readonly cert: string; readonly key: string };
}

export interface TlsFiles {
  readonly own: KeyPair;
  readonly client: KeyPair | undefined;
  readonly trusted: Certificates | undefined;
  readonly admin: Certificates | undefined;
  readonly revoked: readonly RevocationList[] | undefined;
  /** Problems in CA files. The valid certificates in those files are still used. */
  readonly problems: readonly TlsFileError[];
}

/** Throws TlsFileError. */
export function readTlsFiles(paths: TlsPaths): TlsFiles {
  const optional = <T>(file: TlsFile, parse: (bytes: Buffer) => T): T | undefined =>
    paths[file] === undefined ? undefined : read(paths, file, parse);
  const problems: TlsFileError[] = [];
  const [trusted, admin] = (['trustedCaFile', 'adminCaFile'] as const).map((file) => {
    const cas = optional(file, parseCertificates);
    if (cas?.problem !== undefined) problems.push(new TlsFileError(paths, file, cas.problem));
    return cas;
  });
  const hasClient = paths.clientCertFile !== undefined;
  return {
    own: readKeyPair(paths, 'certFile', 'keyFile'),
    client: hasClient ? readKeyPair(paths, 'clientCertFile', 'clientKeyFile') : undefined,
    trusted,
    admin,
    revoked: optional('revokedFile', parseRevocationLists),
    problems,
  };
}

/** Throws TlsFileError only when the file cannot be read or decoded. */
export function readCertificates(paths: TlsPaths, file: TlsFile): Certificates {
  return read(paths, file, parseCertificates);
}

/** Throws TlsFileError. */
export function readKeyPair(paths: TlsPaths, certFile: TlsFile, keyFile: TlsFile): KeyPair {
  const refusal = (problem: string): Error => new TlsFileError(paths, certFile, problem);
  const { certificates: chain, pem: cert, problem } = readCertificates(paths, certFile);
  if (problem !== undefined) throw refusal(problem);
  const key = read(paths, keyFile, parsePrivateKey);
  // The TLS library does not notice a key of another type.
  if (!chain[0]!.checkPrivateKey(key)) {
    const isMisplaced = chain.some((certificate) => certificate.checkPrivateKey(key));
    throw refusal(
      isMisplaced
        ? `must begin with the certificate of ${paths[keyFile]}, before its issuers`
        : `does not belong to ${paths[keyFile]}: key values mismatch`,
    );
  }
  const pem = { cert, key: key.export({ type: 'pkcs8', format: 'pem' }).toString() };
  try {
    createSecureContext(pem);
  } catch (error) {
    const { reason, message } = error as Error & { reason?: string };
    throw refusal(`cannot be used for TLS: ${reason ?? message}`);
  }
  return { chain, pem };
}

function read<T>(paths: TlsPaths, file: TlsFile, parse: (bytes: Buffer) => T): T {
  try {
    const bytes = readSettingFile(paths[file]!);
    return parse(paths.containers?.[file]?.toPem(bytes) ?? bytes);
  } catch (error) {
    const { message, syscall } = error as NodeJS.ErrnoException;
    throw new TlsFileError(paths, file, syscall ? `cannot be read: ${message}` : message);
  }
}
