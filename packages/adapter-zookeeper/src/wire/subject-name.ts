// The id of an x509 ACL is compared as text, so a subject must be spelled exactly as Java's
// X500Principal.getName() spells it. OpenSSL has other keywords, escapes and separators.
import { certificateFields, type DerElement, elementsOf } from '@lockstep/listener';

/** RFC 2253 names only these attributes. Any other, such as emailAddress, is written in hex. */
const KEYWORDS: Readonly<Record<string, string>> = {
  '2.5.4.3': 'CN',
  '2.5.4.6': 'C',
  '2.5.4.7': 'L',
  '2.5.4.8': 'ST',
  '2.5.4.9': 'STREET',
  '2.5.4.10': 'O',
  '2.5.4.11': 'OU',
  '0.9.2342.19200300.100.1.1': 'UID',
  '0.9.2342.19200300.100.1.25': 'DC',
};

const UTF8_STRING = 12;
const BMP_STRING = 30;
/** Also PrintableString, T61String, IA5String and GeneralString. */
const STRING_TAGS: ReadonlySet<number> = new Set([UTF8_STRING, BMP_STRING, 19, 20, 22, 27]);

type Decode = (value: DerElement) => string;

const byType: Decode = ({ tag, content }) => {
  if (tag === BMP_STRING) return new TextDecoder('utf-16be').decode(content);
  return content.toString(tag === UTF8_STRING ? 'utf8' : 'latin1');
};

/**
 * A certificate's subject in two spellings: that of current Java, and that of older versions, which
 * decode every string as UTF-8. Empty if the certificate is not valid DER.
 */
export function subjectNames(certificate: Buffer): string[] {
  try {
    // After the serial number, the algorithm, the issuer and the validity.
    const parts = elementsOf(certificateFields(certificate)[4]!.content).reverse();
    const spell = (decode: Decode): string =>
      parts
        .map(({ content }) => elementsOf(content).map((one) => attributeText(one, decode)))
        .map((attributes) => attributes.join('+'))
        .join(',');
    return [spell(byType), spell(({ content }) => content.toString())];
  } catch {
    return [];
  }
}

function attributeText({ content }: DerElement, decode: Decode): string {
  const [type, value] = elementsOf(content) as [DerElement, DerElement];
  const oid = oidText(type.content);
  const keyword = KEYWORDS[oid];
  if (keyword === undefined || !STRING_TAGS.has(value.tag)) {
    const typeEnd = type.content.byteOffset + type.content.length - content.byteOffset;
    return `${keyword ?? oid}=#${content.toString('hex', typeEnd)}`;
  }
  const escaped = decode(value)
    .replace(/[,=+<>#;"\\]/g, '\\$&')
    .replaceAll('\0', '\\00')
    .replace(/^[ \r]+|[ \r]+$/g, (spaces) => spaces.replace(/[ \r]/g, '\\$&'));
  return `${keyword}=${escaped}`;
}

function oidText(bytes: Buffer): string {
  const numbers: bigint[] = [];
  let number = 0n;
  for (const byte of bytes) {
    number = (number << 7n) | BigInt(byte & 0x7f);
    if (byte >= 0x80) continue;
    numbers.push(number);
    number = 0n;
  }
  const [joined = 0n, ...rest] = numbers;
  const first = joined < 80n ? joined / 40n : 2n;
  return [first, joined - first * 40n, ...rest].join('.');
}
