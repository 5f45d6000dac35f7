// Each secret yields an Ed25519 key pair, of which the cluster stores the public half. So every
// member can verify a console login, but only a holder of the secret can make one.
import {
  createHmac,
  createPrivateKey,
  createPublicKey,
  type KeyObject,
  sign,
  verify,
} from 'node:crypto';
import { type ByteString, toByteString } from '@lockstep/model';

/** What precedes the seed of an Ed25519 key in PKCS #8 (RFC 8410). */
const PKCS8_HEAD = Buffer.from('302e020100300506032b657004220420', 'hex');

function privateKeyOf(secret: string): KeyObject {
  const seed = createHmac('sha256', secret).update('console login').digest();
  return createPrivateKey({ key: Buffer.concat([PKCS8_HEAD, seed]), format: 'der', type: 'pkcs8' });
}

export function loginKeyOf(secret: string): ByteString {
  const { x } = createPublicKey(privateKeyOf(secret)).export({ format: 'jwk' });
  return toByteString(Buffer.from(x!, 'base64url'));
}

export const signLogin = (secret: string, claim: string): string =>
  sign(null, Buffer.from(claim), privateKeyOf(secret)).toString('hex');

export function isSignedLogin(loginKey: ByteString, claim: string, signature: string): boolean {
  const x = Buffer.from(loginKey, 'latin1').toString('base64url');
  const key = createPublicKey({ key: { kty: 'OKP', crv: 'Ed25519', x }, format: 'jwk' });
  return verify(null, Buffer.from(claim), key, Buffer.from(signature, 'hex'));
}
