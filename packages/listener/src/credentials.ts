import { X509Certificate } from 'node:crypto';
import {
  type ConnectionOptions,
  checkServerIdentity,
  createSecureContext,
  type PeerCertificate,
  type SecureContextOptions,
} from 'node:tls';
import { commonNameOf } from './certificate-name.ts';
import {
  allows,
  clientUsageFault,
  hasSameKey,
  isIssuedBy,
  namesHost,
  provenChain,
} from './chain.ts';
import { Reloaded } from './reloaded.ts';
import { isRevoked } from './revocation-list.ts';
import {
  type KeyPair,
  readTlsFiles,
  TLS_FILES,
  type TlsFile,
  type TlsFiles,
  type TlsPaths,
} from './tls-files.ts';

/** The TLS files, and the rules for which certificates are accepted. */
export interface CredentialOptions extends TlsPaths {
  /** Common names of admin certificates. With `adminCaFile`, a certificate must match both. */
  readonly adminNames?: readonly string[];
  /** The handshake admits clients without a trusted certificate: the server has to check. */
  readonly isCertificateOptional?: boolean;
  /** Accepted common names. An empty list accepts any. */
  readonly allowedNames?: readonly string[];
  /** The certificate must name one of these hosts or addresses. An empty list accepts any. */
  readonly allowedHosts?: readonly string[];
  /** Given for the credentials of the peer port. */
  readonly member?: MemberOptions | undefined;
  readonly minVersion?: SecureContextOptions['minVersion'];
  readonly maxVersion?: SecureContextOptions['maxVersion'];
  /** Cipher suites in OpenSSL's notation. Default: those of Node.js. */
  readonly ciphers?: string | undefined;
  /** Receives certificate renewals, failed reloads and refused connections. */
  readonly log: (text: string) => void;
}

export interface MemberOptions {
  /** The credentials of the client ports. What they trust may be a client's certificate. */
  readonly clients?: Credentials | undefined;
  /** The host of this member's peer address. */
  readonly host?: string | undefined;
}

interface Loaded extends TlsFiles {
  readonly secrets: SecureContextOptions;
}

/**
 * A certificate, its key and the trusted CAs, for incoming and outgoing connections. Renewed files
 * take effect at the next handshake. If they are invalid, that is logged and the old ones stay.
 */
export class Credentials {
  readonly options: CredentialOptions;
  readonly #reloaded: Reloaded<Loaded>;
  /** The files as last checked. Every connection checks them before its handshake. */
  #loaded: Loaded;

  /** Throws TlsFileError if the files are missing, unreadable or do not match. */
  constructor(options: CredentialOptions) {
    this.options = options;
    const { certFile, log } = options;
    this.#reloaded = new Reloaded({
      files: [...new Set(TLS_FILES.flatMap((file) => filesBehind(options, file)))],
      read: () => load(options, this.#loaded),
      reloaded: () => log(`the certificate of ${certFile} was renewed`),
      failed: (error) => log(`keeping the previous certificate: ${error.message}`),
    });
    this.#loaded = this.#reloaded.value;
  }

  /** The current file contents. A renewal produces a new object. */
  get files(): TlsFiles {
    return this.#refresh();
  }

  /** The current TLS context options. A renewal produces a new object. */
  get secrets(): SecureContextOptions {
    return this.#refresh().secrets;
  }

  get log(): (text: string) => void {
    return this.options.log;
  }

  /** Whether clients must present a certificate. */
  get asksClients(): boolean {
    return this.options.trustedCaFile !== undefined;
  }

  /** The same files, for a server that also admits clients without a certificate. */
  withOptionalCertificate(): Credentials {
    return new Credentials({ ...this.options, isCertificateOptional: true });
  }

  get isCertificateOptional(): boolean {
    return this.options.isCertificateOptional === true;
  }

  /** Whether the checks need a certificate's issuers, which a resumed session does not have. */
  get needsChain(): boolean {
    return this.options.revokedFile !== undefined || this.options.member !== undefined;
  }

  /** Whether a certificate that the handshake has verified is an admin certificate. */
  isAdministrator(certificate: PeerCertificate): boolean {
    const { adminNames = [] } = this.options;
    const { admin } = this.#loaded;
    const isNamed = adminNames.includes(commonNameOf(certificate) ?? '');
    if (admin === undefined || (adminNames.length > 0 && !isNamed)) return isNamed;
    // Only the direct issuer counts: the admin CA and the client CA may have the same root.
    const leaf = new X509Certificate(certificate.raw);
    return admin.certificates.some((ca) => isIssuedBy(leaf, ca));
  }

  /** Options for one outgoing connection. The server's certificate must name the target host. */
  get dialling(): ConnectionOptions {
    return {
      ...this.secrets,
      ...this.outgoing.pem,
      checkServerIdentity: (host, certificate) => {
        const refusal = this.revocation(certificate) ?? this.refusal(certificate);
        const refused = refusal === undefined ? undefined : new Error(refusal);
        return namesHost(certificate, host)
          ? refused
          : (checkServerIdentity(host, certificate) ??
              new Error(`the certificate does not name ${host}`));
      },
    };
  }

  /**
   * The certificate for outgoing connections. That is the client certificate, unless peers would
   * refuse it and accept the server certificate.
   */
  get outgoing(): KeyPair {
    const { own, client } = this.#loaded;
    if (client === undefined) return own;
    return this.objectionTo(client) !== undefined && this.objectionTo(own) === undefined
      ? own
      : client;
  }

  /** Why a member with the same settings would refuse a connection that presents this pair. */
  objectionTo({ chain }: KeyPair): string | undefined {
    const certificate = chain[0]!.toLegacyObject();
    const fault = clientUsageFault(certificate);
    if (fault !== undefined) return fault;
    if (chain.some((one) => isRevoked(one, this.#loaded.revoked ?? []))) return 'it is revoked';
    if (this.#hasAllowedList) return this.refusal(certificate) && 'it is not in the allowed list';
    const host = this.options.member?.host;
    if (host === undefined || namesHost(certificate, host)) return undefined;
    return this.#mayBeClient(certificate) ? `it does not name the host ${host}` : undefined;
  }

  /** Why a verified certificate fails the revocation check, which also covers its issuers. */
  revocation(certificate: PeerCertificate): string | undefined {
    const { revoked } = this.#loaded;
    if (revoked === undefined) return undefined;
    const about = `the certificate of '${commonNameOf(certificate) ?? ''}'`;
    const chain = provenChain(certificate, casOf(this.#loaded));
    if (chain === undefined) return `${about} comes with an issuer that is expired or not its own`;
    const at = chain.findIndex((one) => isRevoked(one, revoked));
    if (at === -1) return undefined;
    return `${at === 0 ? about : `an issuer of ${about}`} is revoked (CERT_REVOKED)`;
  }

  /** Why the allowed lists reject a trusted certificate. */
  refusal(certificate: PeerCertificate): string | undefined {
    const { allowedNames = [], allowedHosts = [] } = this.options;
    const name = commonNameOf(certificate) ?? '';
    const named = allowedNames.length === 0 || allowedNames.includes(name);
    const isFor = (host: string): boolean => namesHost(certificate, host);
    if (named && (allowedHosts.length === 0 || allowedHosts.some(isFor))) return undefined;
    return `the certificate of '${name}' is not in the allowed list`;
  }

  /**
   * Whether a verified certificate is a member's regardless of the hosts it names: it has passed an
   * allowed list, has this member's own key, or cannot be a client's.
   */
  isMember(certificate: PeerCertificate): boolean {
    if (this.#hasAllowedList) return true;
    const leaf = new X509Certificate(certificate.raw);
    const { own } = this.#loaded;
    return hasSameKey(leaf, own.chain[0]!) || !this.#mayBeClient(certificate);
  }

  #mayBeClient(certificate: PeerCertificate): boolean {
    const { own, client } = this.#loaded;
    // Members that connect with their server certificate never present a client-only one.
    if (client === undefined && !allows(certificate, 'serverAuth')) return true;
    const clients = this.options.member?.clients?.files;
    const clientCas = clients === undefined ? [] : casOf(clients);
    if (clients === undefined || clientCas.length === 0) return false;
    const known = [...clientCas, ...clients.own.chain, ...own.chain, ...(client?.chain ?? [])];
    const chain = provenChain(certificate, casOf(this.#loaded), known);
    // By key: a CA that was issued again, or cross-signed, is the same CA.
    const isTrusted = (one: X509Certificate): boolean =>
      clientCas.some((ca) => hasSameKey(one, ca) || one.verify(ca.publicKey));
    return chain === undefined || chain.some(isTrusted);
  }

  get #hasAllowedList(): boolean {
    const { allowedNames = [], allowedHosts = [] } = this.options;
    return allowedNames.length + allowedHosts.length > 0;
  }

  #refresh(): Loaded {
    this.#loaded = this.#reloaded.value;
    return this.#loaded;
  }
}

function filesBehind(paths: TlsPaths, file: TlsFile): string[] {
  const path = paths[file];
  return path === undefined ? [] : [path, ...(paths.containers?.[file]?.otherFiles ?? [])];
}

function casOf({ trusted, admin }: TlsFiles): X509Certificate[] {
  return [trusted, admin].flatMap((cas) => cas?.certificates ?? []);
}

function load(options: CredentialOptions, previous: TlsFiles | undefined): Loaded {
  const files = readTlsFiles(options);
  // A CA file that is being written must not lock everyone out.
  const known = previous?.problems.map(({ message }) => message);
  const problem = files.problems.find(({ message }) => known?.includes(message) === false);
  if (problem !== undefined) throw problem;
  const { minVersion, maxVersion, ciphers } = options;
  const ca = [files.trusted, files.admin].flatMap((cas) => cas?.pem ?? []);
  const secrets: SecureContextOptions = {
    ...files.own.pem,
    // As in etcd, every certificate in a CA file is trusted, also one without its root.
    ...(ca.length > 0 && { ca, allowPartialTrustChain: true }),
    ...(minVersion !== undefined && { minVersion }),
    ...(maxVersion !== undefined && { maxVersion }),
    ...(ciphers !== undefined && { ciphers }),
  };
  createSecureContext(secrets);
  return { ...files, secrets };
}
