// Finds the keys and certificates in a PKCS #12 file (RFC 7292), and returns them byte for byte.
// node-forge supplies ASN.1 and the ciphers. Its own reader refuses a file with a secret key, and
// encodes RSA keys and certificates anew, which changes those of RSA-PSS.
import { createHmac, pbkdf2Sync } from 'node:crypto';
import type Forge from 'node-forge';

type Asn1 = Forge.asn1.Asn1;

export interface Bag {
  readonly kind: 'key' | 'certificate';
  /** A key is in PKCS #8. */
  readonly der: Buffer;
  readonly alias: string | undefined;
  /** The same for a key and its certificate. */
  readonly keyId: string | undefined;
  /** Java marks the certificates of a trust store. */
  readonly isTrusted: boolean;
}

/** The library's types lack this. */
interface Ciphers {
  readonly maxIterations: number;
  getCipher(oid: string, parameters: Asn1, password: string): Forge.cipher.BlockCipher;
}

const TRUSTED_USAGE = '2.16.840.1.113894.746875.1.1';
const MAC_DIGESTS = ['sha1', 'sha256', 'sha384', 'sha512'] as const;
const MAC_KEY = 3;

/** The part at these positions, one for each level. */
function at(node: Asn1, ...path: number[]): Asn1 {
  const found = path.reduce<Asn1 | undefined>((outer, i) => outer && partsOf(outer)[i], node);
  if (found === undefined) throw new Error('a part is missing');
  return found;
}

const partsOf = ({ value }: Asn1): Asn1[] => (typeof value === 'string' ? [] : value);
/** As Latin-1. BER can cut a string into pieces. */
const bytesOf = ({ value }: Asn1): string =>
  typeof value === 'string' ? value : value.map(bytesOf).join('');
const bufferOf = (bytes: string): Buffer => Buffer.from(bytes, 'latin1');

/** The library's own PBKDF2 stalls a member at a reload, and misreads non-ASCII text. */
const pbkdf2 = (
  text: string,
  salt: string,
  count: number,
  size: number,
  md: Forge.md.MessageDigest,
) => pbkdf2Sync(text, bufferOf(salt), count, size, md.algorithm).toString('latin1');

/** An error mentions the password if that may be wrong. */
export function readBags(forge: typeof Forge, file: Buffer, password: string): Bag[] {
  const { asn1, pki, util } = forge;
  Object.assign(forge.pkcs5, { pbkdf2 });
  const ciphers = (pki as unknown as { pbe: Ciphers }).pbe;
  const oidOf = (node: Asn1): string => asn1.derToOid(util.createBuffer(bytesOf(node)));
  const nameOf = (node: Asn1): string => pki.oids[oidOf(node)] ?? oidOf(node);

  const checkMac = (mac: Asn1, content: string): void => {
    const digest = MAC_DIGESTS.find((name) => name === nameOf(at(mac, 0, 0, 0)));
    const given = partsOf(mac)[2];
    const count = given === undefined ? 1 : asn1.derToInteger(bytesOf(given));
    if (digest === undefined || count > ciphers.maxIterations) throw new Error('an unknown MAC');
    const [md, salt] = [forge.md[digest].create(), util.createBuffer(bytesOf(at(mac, 1)))];
    const key = forge.pkcs12.generateKey(password, salt, MAC_KEY, count, md.digestLength, md);
    const expected = createHmac(digest, bufferOf(key.getBytes()))
      .update(content, 'latin1')
      .digest();
    if (!expected.equals(bufferOf(bytesOf(at(mac, 0, 1))))) throw new Error('wrong password');
  };
  const decrypt = (algorithm: Asn1, data: Asn1): string => {
    const cipher = ciphers.getCipher(oidOf(at(algorithm, 0)), at(algorithm, 1), password);
    cipher.update(util.createBuffer(bytesOf(data)));
    if (!cipher.finish()) throw new Error('wrong password');
    return cipher.output.getBytes();
  };
  const safeOf = (info: Asn1): string =>
    nameOf(at(info, 0)) === 'data'
      ? bytesOf(at(info, 1, 0))
      : decrypt(at(info, 1, 0, 1, 1), at(info, 1, 0, 1, 2));
  const bagOf = (bag: Asn1): Bag[] => {
    const [type, value, attributes] = [nameOf(at(bag, 0)), at(bag, 1, 0), partsOf(bag)[2]];
    const attribute = (name: string): string | undefined => {
      const found = attributes && partsOf(attributes).find((one) => nameOf(at(one, 0)) === name);
      return found && bytesOf(at(found, 1, 0));
    };
    const holding = (kind: Bag['kind'], der: string): Bag[] => {
      const [alias, keyId, usage] = ['friendlyName', 'localKeyId', TRUSTED_USAGE].map(attribute);
      return [{ kind, der: bufferOf(der), alias, keyId, isTrusted: usage !== undefined }];
    };
    if (type === 'certBag') return holding('certificate', bytesOf(at(value, 1, 0)));
    if (type === 'keyBag') return holding('key', asn1.toDer(value).getBytes());
    if (type === 'pkcs8ShroudedKeyBag') return holding('key', decrypt(at(value, 0), at(value, 1)));
    // Secret keys and revocation lists are of no use to Java's TLS either.
    return [];
  };

  const outer = asn1.fromDer(file.toString('latin1'));
  const content = bytesOf(at(outer, 1, 1, 0));
  const mac = partsOf(outer)[2];
  if (mac !== undefined) checkMac(mac, content);
  return partsOf(asn1.fromDer(content))
    .flatMap((info) => partsOf(asn1.fromDer(safeOf(info))))
    .flatMap(bagOf);
}
