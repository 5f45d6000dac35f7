// OpenSSL's own check refuses everyone once a list is past its nextUpdate, or while any CA of the
// chain has no list. As in etcd, this check refuses only the certificates that the file lists.
import type { X509Certificate } from 'node:crypto';
import { comparableName, type Element, elementsOf, sequenceOf, TAG, timeOf } from './der.ts';
import { isDer, pemBlocks } from './pem.ts';

/** The extension by which an entry names another issuer than that of its list: 2.5.29.29. */
const CERTIFICATE_ISSUER = Buffer.from('0603551d1d', 'hex');

export interface RevocationList {
  readonly format: 'PEM' | 'DER';
  readonly issuer: string;
  readonly serials: ReadonlySet<string>;
  /** In ms since 1970. */
  readonly thisUpdate: number;
  readonly nextUpdate: number | undefined;
}

/** The lists in a PEM or DER file. Throws an error that continues a sentence about the file. */
export function parseRevocationLists(bytes: Buffer): RevocationList[] {
  const blocks = pemBlocks(bytes, /^(X509 )?CRL$/).map(({ der }) => der);
  if (blocks.length === 0 && !isDer(bytes)) {
    throw new Error('contains no revocation list in PEM or DER');
  }
  try {
    const lists =
      blocks.length === 0 ? elementsOf(bytes) : blocks.flatMap((der) => elementsOf(der!));
    const format = blocks.length === 0 ? 'DER' : 'PEM';
    return lists.map((list) => ({ format, ...parseList(list) }));
  } catch (error) {
    if (!(error instanceof RangeError || error instanceof TypeError)) throw error;
    throw new Error('has a damaged or incomplete revocation list');
  }
}

function parseList(list: Element): Omit<RevocationList, 'format'> {
  const fields = sequenceOf(sequenceOf(list)[0]);
  const [, issuer, issued, ...rest] = fields[0]?.tag === TAG.integer ? fields.slice(1) : fields;
  const thisUpdate = timeOf(issued);
  if (thisUpdate === undefined) throw new RangeError('thisUpdate is missing');
  const entries = rest.find(({ tag }) => tag === TAG.sequence);
  const serials = new Set<string>();
  for (const entry of entries === undefined ? [] : sequenceOf(entries)) {
    const [serial, , extensions] = sequenceOf(entry);
    if (extensions?.content.includes(CERTIFICATE_ISSUER)) {
      throw new Error("has an indirect revocation list; use each CA's own list");
    }
    serials.add(serialOf(serial));
  }
  return { issuer: comparableName(issuer), serials, thisUpdate, nextUpdate: timeOf(rest[0]) };
}

function serialOf(element: Element | undefined): string {
  if (element?.tag !== TAG.integer) throw new RangeError('a serial number is missing');
  return element.content.toString('hex').replace(/^0+/, '');
}

/** A serial number is unique only among the certificates of one issuer. */
export function isRevoked(certificate: X509Certificate, lists: readonly RevocationList[]): boolean {
  if (lists.length === 0) return false;
  try {
    const fields = sequenceOf(sequenceOf(elementsOf(certificate.raw)[0])[0]);
    const [serial, , issuer] = fields[0]?.tag === TAG.firstOptional ? fields.slice(1) : fields;
    const [number, name] = [serialOf(serial), comparableName(issuer)];
    return lists.some((list) => list.issuer === name && list.serials.has(number));
  } catch {
    // OpenSSL accepts certificates that are not strict DER. They cannot be checked, so refuse them.
    return true;
  }
}
