import { createHash } from 'node:crypto';
import { type ByteString, type Random, toByteString } from '@lockstep/model';
import type { NewCredential } from '../state/record.ts';
import { loginKeyOf } from './login-key.ts';

const MARKER = 'lst_';
/** Enough that no guess succeeds, so a fast hash protects a secret as well as a slow one. */
const SECRET_BYTES = 20;

/** It needs no escaping in a URL, a shell or a ZooKeeper digest. */
export function newSecret(random: Pick<Random, 'fill'>): string {
  const bytes = new Uint8Array(SECRET_BYTES);
  random.fill(bytes);
  return MARKER + Buffer.from(bytes).toString('hex');
}

/** Also true for a secret that was cut short or mistyped after its beginning. */
export const looksLikeSecret = (text: string): boolean => text.startsWith(MARKER);

export const isWellFormed = (text: string): boolean =>
  text.length === MARKER.length + 2 * SECRET_BYTES && looksLikeSecret(text);

export const hashOfSecret = (secret: string): ByteString =>
  toByteString(createHash('sha256').update(secret).digest());

export const credentialOfSecret = (secret: string): NewCredential => ({
  kind: 'secret',
  value: hashOfSecret(secret),
  loginKey: loginKeyOf(secret),
});

export const credentialOfCertificate = (commonName: string): NewCredential => ({
  kind: 'certificate',
  value: toByteString(Buffer.from(commonName)),
});
