import { X509Certificate } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import {
  type ConnectionOptions,
  checkServerIdentity,
  createSecureContext,
  type PeerCertificate,
  type SecureContextOptions,
} from 'node:tls';
import { commonNameOf } from './certificate-name.ts';

/** Files in PEM, and who may come. */
export interface CredentialOptions {
  readonly certFile: string;
  readonly keyFile: string;
  /** Who signs the certificates of the other side. Left out: clients are asked for none. */
  readonly trustedCaFile?: string | undefined;
  /** The CAs that issue admin certificates. They are trusted for clients too. */
  readonly adminCaFile?: string | undefined;
  /** Common names of admin certificates. With `adminCaFile`, a certificate must match both. */
  readonly adminNames?: readonly string[];
  /** The handshake admits clients without a trusted certificate: the server has to check. */
  readonly isCertificateOptional?: boolean;
  /** Certificates that are trusted no more. */
  readonly revokedFile?: string | undefined;
  /** Common names; empty: any. */
  readonly allowedNames?: readonly string[];
  /** Host names or addresses, one of which the certificate must be for; empty: any. */
  readonly allowedHosts?: readonly string[];
  readonly minVersion?: SecureContextOptions['minVersion'];
  readonly maxVersion?: SecureContextOptions['maxVersion'];
  /** Cipher suites as OpenSSL writes them; left out: the strong ones that Node.js offers. */
  readonly ciphers?: string | undefined;
  /** Renewals, and why one was not taken. */
  readonly log: (text: string) => void;
}

/**
 * A certificate with its key, and whom it trusts; for listeners and for those who dial. Files that
 * were renewed count from the next handshake on, without a restart. Broken ones do not: the former
 * stay in force and the log says why.
 */
export class Credentials {
  readonly #options: CredentialOptions;
  #seen: string;
  #secrets: SecureContextOptions;
  #adminCas: readonly X509Certificate[] = [];

  /** Throws when the files are not there, not readable or do not belong together. */
  constructor(options: CredentialOptions) {
    this.#options = options;
    this.#seen = this.#look();
    this.#secrets = this.#read();
  }

  /** What is in force; another object once it was renewed. */
  get secrets(): SecureContextOptions {
    const seen = this.#look();
    if (seen === this.#seen) return this.#secrets;
    this.#seen = seen;
    const { certFile, log } = this.#options;
    try {
      this.#secrets = this.#read();
      log(`the certificate of ${certFile} was renewed`);
    } catch (error) {
      log(`keeping the previous certificate: ${(error as Error).message}`);
    }
    return this.#secrets;
  }

  /** Where to say whom they keep out. */
  get log(): (text: string) => void {
    return this.#options.log;
  }

  /** Whether clients must show a certificate. */
  get asksClients(): boolean {
    return this.#options.trustedCaFile !== undefined;
  }

  /** The same files, for a server that also admits clients without a certificate. */
  withOptionalCertificate(): Credentials {
    return new Credentials({ ...this.#options, isCertificateOptional: true });
  }

  get isCertificateOptional(): boolean {
    return this.#options.isCertificateOptional === true;
  }

  /** Whether a certificate that the handshake has verified is an admin certificate. */
  isAdministrator(certificate: PeerCertificate): boolean {
    const { adminCaFile, adminNames = [] } = this.#options;
    const isNamed = adminNames.includes(commonNameOf(certificate) ?? '');
    if (adminCaFile === undefined || (adminNames.length > 0 && !isNamed)) return isNamed;
    // Only the direct issuer counts: the admin CA and the client CA may have the same root.
    const leaf = new X509Certificate(certificate.raw);
    return this.#adminCas.some((ca) => leaf.checkIssued(ca) && leaf.verify(ca.publicKey));
  }

  /** For one connection to a server, whose certificate must be for the host dialled. */
  get dialling(): ConnectionOptions {
    return {
      ...this.secrets,
      checkServerIdentity: (host, certificate) => {
        const refusal = this.refusal(certificate);
        const refused = refusal === undefined ? undefined : new Error(refusal);
        return checkServerIdentity(host, certificate) ?? refused;
      },
    };
  }

  /** Why somebody with a certificate that is trusted may not come all the same. */
  refusal(certificate: PeerCertificate): string | undefined {
    const { allowedNames = [], allowedHosts = [] } = this.#options;
    const name = commonNameOf(certificate) ?? '';
    const named = allowedNames.length === 0 || allowedNames.includes(name);
    const isFor = (host: string): boolean => checkServerIdentity(host, certificate) === undefined;
    if (named && (allowedHosts.length === 0 || allowedHosts.some(isFor))) return undefined;
    return `the certificate of '${name}' is not in the allowed list`;
  }

  get #files(): readonly string[] {
    const { certFile, keyFile, trustedCaFile, adminCaFile, revokedFile } = this.#options;
    const files = [certFile, keyFile, trustedCaFile, adminCaFile, revokedFile];
    return files.filter((file) => file !== undefined);
  }

  /** Cheap beside a handshake, and sure: a watch may miss files that are replaced by links. */
  #look(): string {
    return this.#files.map(fingerprint).join(' ');
  }

  #read(): SecureContextOptions {
    const { certFile, keyFile, trustedCaFile, adminCaFile, revokedFile } = this.#options;
    const { minVersion, maxVersion, ciphers } = this.#options;
    const adminCas = adminCaFile === undefined ? [] : blocksOf(adminCaFile, 'CERTIFICATE');
    const cas = [
      ...(trustedCaFile === undefined ? [] : [readFileSync(trustedCaFile)]),
      ...adminCas,
    ];
    const secrets: SecureContextOptions = {
      cert: readFileSync(certFile),
      key: readFileSync(keyFile),
      ...(cas.length > 0 && { ca: cas }),
      // Node.js reads one list from each item, and every CA needs its own.
      ...(revokedFile !== undefined && { crl: blocksOf(revokedFile, 'X509 CRL') }),
      ...(minVersion !== undefined && { minVersion }),
      ...(maxVersion !== undefined && { maxVersion }),
      ...(ciphers !== undefined && { ciphers }),
    };
    try {
      createSecureContext(secrets);
      this.#adminCas = adminCas.map((pem) => new X509Certificate(pem));
    } catch (error) {
      const { reason = (error as Error).message } = error as { reason?: string };
      throw new Error(`${this.#files.join(', ')}: ${reason}`);
    }
    return secrets;
  }
}

/** The PEM blocks of one type in a file. Without any, the whole file, which then fails to parse. */
function blocksOf(file: string, type: string): string[] {
  const text = readFileSync(file, 'latin1');
  return text.match(new RegExp(`-----BEGIN ${type}-----[^-]+-----END ${type}-----`, 'g')) ?? [text];
}

function fingerprint(file: string): string {
  const found = statSync(file, { bigint: true, throwIfNoEntry: false });
  return found === undefined ? 'gone' : `${found.ino}:${found.size}:${found.mtimeNs}`;
}
