// Decodes JKS and PKCS #12 files. The libraries load at the first use, since few members need them.
import { createHash, createPrivateKey, X509Certificate } from 'node:crypto';
import { createRequire } from 'node:module';
import type * as Jks from 'jks-js';
import type Forge from 'node-forge';
import { type Bag, readBags } from './pkcs12.ts';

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
const SHA1_BYTES = 20;
const CONVERT =
  'convert it with `keytool -importkeystore -noprompt -srckeystore STORE -destkeystore new.jks ' +
  '-deststoretype JKS`';

const load = (name: string): unknown => createRequire(import.meta.url)(name);

export class WrongPassword extends Error {}

/**
 * As in Java, the content decides between the two formats: keytool writes PKCS #12 by default,
 * also into a file named `.jks`. An error's message continues a sentence about the file.
 */
export function readStoreEntries(bytes: Buffer, password: string): StoreEntries {
  const magic = bytes.subarray(0, 4).toString('hex');
  if (magic === MAGIC.jceks) {
    throw new Error(`is a JCEKS store; ${CONVERT}`);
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
    if (/password/i.test(message)) throw new WrongPassword();
    const cause = `is damaged, incomplete or in an unsupported format (${message})`;
    throw new Error(`${cause}; if Java opens it, ${CONVERT}`);
  }
}

function readJks(bytes: Buffer, password: string): StoreEntries {
  const jks = load('jks-js') as typeof Jks;
  const entries = jks.parseJks(bytes, password);
  const keyOf = ({ alias, chain, protectedPrivateKey }: Jks.KeyEntry): KeyEntry => ({
    alias,
    toPem() {
      const key = decryptJksKey(protectedPrivateKey, password);
      if (key !== undefined)
        return pemOf(
          chain.map(({ value }) => new X509Certificate(value)),
          key,
        );
      if (password === '') throw new WrongPassword();
      throw new Error(
        "has a key whose password differs from the store's; change it with `keytool -keypasswd`",
      );
    },
  });
  return {
    keys: entries.flatMap((entry) => ('chain' in entry ? keyOf(entry) : [])),
    trusted: entries.flatMap((one) => ('cert' in one ? new X509Certificate(one.cert.value) : [])),
  };
}

/**
 * Returns the key in PKCS #8, or undefined for a wrong password. jks-js would return only RSA and
 * EC keys whole. JKS stores a salt, the key XOR a chain of SHA-1 digests, and a digest of the key.
 */
function decryptJksKey(encrypted: Buffer, password: string): Buffer | undefined {
  const { asn1 } = load('node-forge') as typeof Forge;
  const [, data] = asn1.fromDer(encrypted.toString('latin1')).value as Forge.asn1.Asn1[];
  const bytes = Buffer.from(data!.value as string, 'latin1');
  const secret = Buffer.from(password, 'utf16le').swap16();
  const digestOf = (part: Buffer): Buffer =>
    createHash('sha1').update(secret).update(part).digest();
  const key = bytes.subarray(SHA1_BYTES, -SHA1_BYTES);
  let mask: Buffer = bytes.subarray(0, SHA1_BYTES);
  for (let i = 0; i < key.length; i++) {
    if (i % SHA1_BYTES === 0) mask = digestOf(mask);
    key[i]! ^= mask[i % SHA1_BYTES]!;
  }
  return digestOf(key).equals(bytes.subarray(-SHA1_BYTES)) ? key : undefined;
}

function readPkcs12(bytes: Buffer, password: string): StoreEntries {
  const bags = readBags(load('node-forge') as typeof Forge, bytes, password);
  const certificates = bags.filter(({ kind }) => kind === 'certificate');
  const certificateOf = ({ der }: Bag): X509Certificate => new X509Certificate(der);
  const keyOf = ({ der, alias = 'without an alias', keyId }: Bag): KeyEntry => ({
    alias,
    toPem() {
      const own = certificates.find((bag) => bag.keyId === keyId);
      if (own === undefined) throw new Error('has no certificate for its key');
      return pemOf(chainOf(certificateOf(own), certificates.map(certificateOf)), der);
    },
  });
  return {
    keys: bags.filter(({ kind }) => kind === 'key').map(keyOf),
    trusted: certificates.filter(({ isTrusted }) => isTrusted).map(certificateOf),
  };
}

function pemOf(chain: readonly X509Certificate[], pkcs8: Buffer): string {
  const key = createPrivateKey({ key: pkcs8, format: 'der', type: 'pkcs8' });
  const type = key.asymmetricKeyType;
  if (type === 'dsa' || type === 'ed448') {
    throw new Error(
      `has a key of the type ${type.toUpperCase()}, with which Node.js cannot serve TLS; ` +
        'make a new key with `keytool -genkeypair -keyalg RSA`',
    );
  }
  return chain.join('') + key.export({ format: 'pem', type: 'pkcs8' });
}

/** PKCS #12 keeps certificates in any order, and does not say which belong to a key's chain. */
function chainOf(own: X509Certificate, all: readonly X509Certificate[]): X509Certificate[] {
  const others = all.filter(({ raw }) => !raw.equals(own.raw));
  const issuer = others.find((one) => own.issuer === one.subject && own.verify(one.publicKey));
  return issuer === undefined ? [own] : [own, ...chainOf(issuer, others)];
}
