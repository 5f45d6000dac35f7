// Decodes JKS and PKCS #12 files. The libraries load at the first use, since few members need them.
import { pbkdf2Sync, X509Certificate } from 'node:crypto';
import { createRequire } from 'node:module';
import type * as Jks from 'jks-js';
import type Forge from 'node-forge';

export interface StoreEntries {
  readonly keys: readonly KeyEntry[];
  /** As in Java, the certificates of a key's chain are not among these. */
  readonly trusted: readonly X509Certificate[];
}

export interface KeyEntry {
  readonly alias: string;
  /** The key and its chain in PEM. In JKS, this decrypts the key, and can throw. */
  readonly toPem: () => string;
}

const MAGIC = { jks: 'feedfeed', jceks: 'cececece' };
const DER_SEQUENCE = 0x30;
/** The attribute with which Java marks a trusted certificate in PKCS #12. */
const TRUSTED_USAGE = '2.16.840.1.113894.746875.1.1';

const load = (name: string): unknown => createRequire(import.meta.url)(name);

export class WrongPassword extends Error {}

/**
 * As in Java, the content decides between the two formats: keytool writes PKCS #12 by default,
 * also into a file named `.jks`. An error's message continues a sentence about the file.
 */
export function readStoreEntries(bytes: Buffer, password: string): StoreEntries {
  const magic = bytes.subarray(0, 4).toString('hex');
  if (magic === MAGIC.jceks) {
    throw new Error('is a JCEKS store; convert it to PKCS12 with `keytool -importkeystore`');
  }
  if (magic !== MAGIC.jks && bytes[0] !== DER_SEQUENCE) {
    const advice = bytes.includes('-----BEGIN ')
      ? '; it looks like PEM, so set its type to PEM'
      : '';
    throw new Error(`is neither a JKS nor a PKCS #12 store${advice}`);
  }
  try {
    return magic === MAGIC.jks ? readJks(bytes, password) : readPkcs12(bytes, password);
  } catch (error) {
    const { message } = error as Error;
    if (/password|failed to decrypt/i.test(message)) throw new WrongPassword();
    throw new Error(`is damaged, incomplete or in an unsupported format (${message})`);
  }
}

function readJks(bytes: Buffer, password: string): StoreEntries {
  const jks = load('jks-js') as typeof Jks;
  const entries = jks.parseJks(bytes, password);
  const keyOf = ({ alias, chain, protectedPrivateKey }: Jks.KeyEntry): KeyEntry => ({
    alias,
    toPem() {
      const certificates = chain.map(({ value }) => new X509Certificate(value)).join('');
      try {
        return certificates + jks.decrypt(protectedPrivateKey, password);
      } catch (error) {
        if ((error as Error).message !== 'Cannot recover key') {
          throw new Error('has a key that is neither RSA nor EC; convert the store to PKCS12');
        }
        if (password === '') throw new WrongPassword();
        throw new Error(
          "has a key whose password differs from the store's; change it with `keytool -keypasswd`",
        );
      }
    },
  });
  return {
    keys: entries.flatMap((entry) => ('chain' in entry ? keyOf(entry) : [])),
    trusted: entries.flatMap((one) => ('cert' in one ? new X509Certificate(one.cert.value) : [])),
  };
}

function loadForge(): typeof Forge {
  const forge = load('node-forge') as typeof Forge;
  // The library drops the attributes that it has no name for.
  forge.pki.oids[TRUSTED_USAGE] = 'trustedUsage';
  // Its own PBKDF2 is JavaScript, which stalls a member at a reload, and misreads non-ASCII text.
  const pbkdf2 = (
    text: string,
    salt: string,
    count: number,
    size: number,
    md: Forge.md.MessageDigest,
  ) => pbkdf2Sync(text, Buffer.from(salt, 'latin1'), count, size, md.algorithm).toString('latin1');
  Object.assign(forge.pkcs5, { pbkdf2 });
  return forge;
}

function readPkcs12(bytes: Buffer, password: string): StoreEntries {
  const { asn1, pki, pkcs12 } = loadForge();
  const bags = pkcs12
    .pkcs12FromAsn1(asn1.fromDer(bytes.toString('latin1')), password)
    .safeContents.flatMap(({ safeBags }) => safeBags);
  // The library decodes RSA keys and certificates, and leaves all others in `asn1`.
  const certificateOf = ({ cert, asn1: other }: Forge.pkcs12.Bag): X509Certificate => {
    const der = asn1.toDer(cert ? pki.certificateToAsn1(cert) : other).getBytes();
    return new X509Certificate(Buffer.from(der, 'latin1'));
  };
  const certificateBags = bags.filter(({ type }) => type === pki.oids.certBag);
  const keyOf = ({ key, asn1: other, attributes }: Forge.pkcs12.Bag): KeyEntry => ({
    alias: attributes.friendlyName?.[0] ?? 'without an alias',
    toPem() {
      const id = attributes.localKeyId?.[0];
      const own = certificateBags.find((bag) => bag.attributes.localKeyId?.[0] === id);
      if (own === undefined) throw new Error('has no certificate for its key');
      const chain = chainOf(certificateOf(own), certificateBags.map(certificateOf));
      return chain.join('') + (key ? pki.privateKeyToPem(key) : pki.privateKeyInfoToPem(other));
    },
  });
  return {
    keys: bags.filter(({ type }) => type !== pki.oids.certBag).map(keyOf),
    trusted: certificateBags.filter((bag) => 'trustedUsage' in bag.attributes).map(certificateOf),
  };
}

/** PKCS #12 keeps certificates in any order, and does not say which belong to a key's chain. */
function chainOf(own: X509Certificate, all: readonly X509Certificate[]): X509Certificate[] {
  const others = all.filter(({ raw }) => !raw.equals(own.raw));
  const issuer = others.find((one) => own.issuer === one.subject && own.verify(one.publicKey));
  return issuer === undefined ? [own] : [own, ...chainOf(issuer, others)];
}
