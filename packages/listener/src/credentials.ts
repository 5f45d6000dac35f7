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
    const { certFile, keyFile, trustedCaFile, revokedFile } = this.#options;
    return [certFile, keyFile, trustedCaFile, revokedFile].filter((file) => file !== undefined);
  }

  /** Cheap beside a handshake, and sure: a watch may miss files that are replaced by links. */
  #look(): string {
    return this.#files.map(fingerprint).join(' ');
  }

  #read(): SecureContextOptions {
    const { certFile, keyFile, trustedCaFile, revokedFile } = this.#options;
    const { minVersion, maxVersion, ciphers } = this.#options;
    const secrets: SecureContextOptions = {
      cert: readFileSync(certFile),
      key: readFileSync(keyFile),
      ...(trustedCaFile !== undefined && { ca: readFileSync(trustedCaFile) }),
      ...(revokedFile !== undefined && { crl: readFileSync(revokedFile) }),
      ...(minVersion !== undefined && { minVersion }),
      ...(maxVersion !== undefined && { maxVersion }),
      ...(ciphers !== undefined && { ciphers }),
    };
    try {
      createSecureContext(secrets);
    } catch (error) {
      const { reason = (error as Error).message } = error as { reason?: string };
      throw new Error(`${this.#files.join(', ')}: ${reason}`);
    }
    return secrets;
  }
}

function fingerprint(file: string): string {
  const found = statSync(file, { bigint: true, throwIfNoEntry: false });
  return found === undefined ? 'gone' : `${found.ino}:${found.size}:${found.mtimeNs}`;
}
