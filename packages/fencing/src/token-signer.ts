import { createHmac, timingSafeEqual } from 'node:crypto';
import { parseToken, type TokenHolder, type TokenLike } from './token.ts';

/**
 * Signs tokens (HMAC-SHA256), so that a resource can tell without asking anybody that one was given
 * for it. A number from elsewhere, a time say, would raise its mark and shut all holders out.
 */
export class TokenSigner {
  readonly #secret: string | Uint8Array;

  /** `secret`: known to whoever takes the lock and to the resource; 32 random bytes are good. */
  constructor(secret: string | Uint8Array) {
    if (secret.length === 0)
      throw new TypeError('tokens are signed with a secret that is not empty');
    this.#secret = secret;
  }

  /** `42.` and the signature, fit for a header. */
  sign(resource: string, tokenLike: TokenLike | TokenHolder): string {
    const token = parseToken(tokenLike);
    return `${token}.${this.#signature(resource, token).toString('base64url')}`;
  }

  /** The token. Throws a TypeError unless it was signed for that resource. */
  verify(resource: string, signed: string): number {
    const [text = '', signature = ''] = signed.split('.', 2);
    const given = Buffer.from(signature, 'base64url');
    const token = parseToken(text);
    const expected = this.#signature(resource, token);
    if (given.length === expected.length && timingSafeEqual(given, expected)) return token;
    throw new TypeError(`Token ${token} is not signed for '${resource}'`);
  }

  #signature(resource: string, token: number): Buffer {
    return createHmac('sha256', this.#secret).update(`${token}.${resource}`).digest();
  }
}
