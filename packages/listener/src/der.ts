// Just enough DER to walk a certificate or a revocation list. A general ASN.1 library builds a tree
// of the whole list, which stalls the member for seconds when the list is long.

export interface Element {
  readonly tag: number;
  readonly content: Buffer;
}

/** The elements that follow each other in `bytes`. Throws when they do not fill it exactly. */
export function elementsOf(bytes: Buffer): Element[] {
  const elements: Element[] = [];
  for (let at = 0; at < bytes.length;) {
    const tag = bytes.readUInt8(at);
    let length = bytes.readUInt8(at + 1);
    at += 2;
    if (length >= 0x80) {
      const lengthBytes = length - 0x80;
      length = bytes.readUIntBE(at, lengthBytes);
      at += lengthBytes;
    }
    if (at + length > bytes.length) throw new RangeError('an element is cut off');
    elements.push({ tag, content: bytes.subarray(at, at + length) });
    at += length;
  }
  return elements;
}

export const TAG = {
  integer: 0x02,
  utcTime: 0x17,
  generalizedTime: 0x18,
  bmpString: 0x1e,
  teletexString: 0x14,
  sequence: 0x30,
  firstOptional: 0xa0,
  certificateExtensions: 0xa3,
} as const;

/** The elements of a SEQUENCE. Throws for anything else. */
export function sequenceOf(element: Element | undefined): Element[] {
  if (element?.tag !== TAG.sequence) throw new RangeError('a sequence is missing');
  return elementsOf(element.content);
}

/** The signed fields of a certificate, from the serial number on. Throws for invalid DER. */
export function certificateFields(certificate: Buffer): Element[] {
  const [signed] = sequenceOf(elementsOf(certificate)[0]);
  return sequenceOf(signed).filter(({ tag }) => tag !== TAG.firstOptional);
}

/** In ms since 1970; undefined for an element that is no time. */
export function timeOf(element: Element | undefined): number | undefined {
  if (element?.tag !== TAG.utcTime && element?.tag !== TAG.generalizedTime) return undefined;
  const text = element.content.toString('latin1');
  const century = element.tag === TAG.generalizedTime ? '' : text < '50' ? '20' : '19';
  const iso = (century + text).replace(/^(.{4})(..)(..)(..)(..)(..)Z$/, '$1-$2-$3T$4:$5:$6Z');
  const ms = Date.parse(iso);
  if (Number.isNaN(ms)) throw new RangeError('a time is malformed');
  return ms;
}

/** A distinguished name in a form that compares as in RFC 5280: string type and case aside. */
export function comparableName(name: Element | undefined): string {
  const attributes = sequenceOf(name).flatMap(({ content }) => elementsOf(content));
  return JSON.stringify(
    attributes.map((attribute) => {
      const [type, value] = sequenceOf(attribute);
      const text = textOf(value!).trim().replace(/\s+/g, ' ').toLowerCase();
      return [type!.content.toString('hex'), text];
    }),
  );
}

function textOf({ tag, content }: Element): string {
  if (tag === TAG.bmpString) return Buffer.from(content).swap16().toString('utf16le');
  return content.toString(tag === TAG.teletexString ? 'latin1' : 'utf8');
}
