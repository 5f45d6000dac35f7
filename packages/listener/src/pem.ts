// PEM files as people save them: with any line ends, indented, or joined from several files.
import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { decodeText } from './setting-file.ts';

/** A block that is commented out does not start its line. */
const BEGIN = /(?<=(?:^|-----)[ \t\xa0\ufeff\ufffd]{0,80})-----BEGIN ([A-Z\d ]+)-----/;
const BLOCK = new RegExp(`${BEGIN.source}(.*?)(-----END \\1-----|(?=-----BEGIN )|$(?!.))`, 'gms');
/** The start of a block among a file's bytes, in any encoding. */
const BEGIN_BYTES = /-\0*B\0*E\0*G\0*I\0*N/g;
const BASE64 = /^[A-Za-z\d+/]+={0,2}$/;
const SEQUENCE = 0x30;
const JAVA_KEY_STORE = Buffer.from('feedfeed', 'hex');

export interface PemBlock {
  readonly label: string;
  /** Undefined when the block is cut off, or is not base64. */
  readonly der: Buffer | undefined;
}

/** Throws an error whose message continues a sentence about the file. */
export function pemBlocks(bytes: Buffer, labels: RegExp): PemBlock[] {
  const text = decodeText(bytes);
  // PowerShell's `>>` appends UTF-16 to any file. Such a block must not be skipped in silence.
  if (bytes.toString('latin1').split(BEGIN_BYTES).length > text.split('-BEGIN').length) {
    throw new Error('has a PEM block that cannot be decoded; save the whole file as UTF-8');
  }
  return [...text.matchAll(BLOCK)]
    .filter(([, label]) => labels.test(label!))
    .map(([, label, body, end]) => {
      const base64 = body!.replace(/\s/g, '');
      const isWhole = end !== '' && BASE64.test(base64);
      return { label: label!, der: isWhole ? Buffer.from(base64, 'base64') : undefined };
    });
}

export const isDer = (bytes: Buffer): boolean => bytes[0] === SEQUENCE && (bytes[1] ?? 0) > 0x20;

function toPem(label: string, der: Buffer): string {
  const lines = der.toString('base64').replace(/.{1,64}/g, '$&\n');
  return `-----BEGIN ${label}-----\n${lines}-----END ${label}-----\n`;
}

export interface Certificates {
  readonly certificates: readonly X509Certificate[];
  /** The same certificates for the TLS library, with OpenSSL's trust settings if they had any. */
  readonly pem: string;
  /** Why the file has no certificate, or a damaged one. */
  readonly problem: string | undefined;
}

export function parseCertificates(bytes: Buffer): Certificates {
  const certificates: X509Certificate[] = [];
  let pem = '';
  let problem: string | undefined;
  for (const [i, { label, der }] of pemBlocks(bytes, /^(TRUSTED |X509 )?CERTIFICATE$/).entries()) {
    try {
      const block = toPem(label, der ?? Buffer.alloc(0));
      certificates.push(new X509Certificate(block));
      pem += block;
    } catch {
      problem ??= `has a damaged or incomplete certificate (number ${i + 1})`;
    }
  }
  if (certificates.length === 0) problem ??= `contains no PEM certificate${advice(bytes, 'x509')}`;
  return { certificates, pem, problem };
}

/** Throws an error whose message continues a sentence about the file. */
export function parsePrivateKey(bytes: Buffer): KeyObject {
  const [block] = pemBlocks(bytes, /PRIVATE KEY$/);
  if (block === undefined) throw new Error(`contains no PEM private key${advice(bytes, 'pkey')}`);
  if (block.label.startsWith('ENCRYPTED') || decodeText(bytes).includes('Proc-Type: 4,ENCRYPTED')) {
    throw new Error('contains an encrypted key; decrypt it with `openssl pkey -in FILE`');
  }
  try {
    return createPrivateKey(toPem(block.label, block.der ?? Buffer.alloc(0)));
  } catch {
    throw new Error(`has a damaged, incomplete or unsupported ${block.label}`);
  }
}

function advice(bytes: Buffer, command: string): string {
  if (bytes.subarray(0, 4).equals(JAVA_KEY_STORE)) {
    return ' (convert a Java key store with keytool and `openssl pkcs12`)';
  }
  if (!isDer(bytes)) return '';
  return ` (convert DER with \`openssl ${command} -inform der\`, PKCS #12 with \`openssl pkcs12\`)`;
}
