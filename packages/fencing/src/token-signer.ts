import { createHmac, timingSafeEqual } from 'node:crypto';
import { parseToken, type TokenHolder, type TokenLike } from './token.ts';

/**
 * Signs tokens (HMAC-SHA256), so that a resource can verify offline that a token is meant for it. A
 * stray number, such as a timestamp, would raise its high-water mark and lock out all holders.
 */
export class TokenSigner {
  readonly #secret: string | Uint8Array;

  /** The lock's clients and the resource share `secret`. Use 32 random bytes. */
  constructor(secret: string | Uint8Array) {
    if (secret.length === 0)
      throw new TypeError('tokens are signed with a secret that is not empty');
    this.#secret = secret;
  }

  /** Returns `TOKEN.SIGNATURE`, which is safe in an HTTP header. */
  sign(resource: string, tokenLike: TokenLike | TokenHolder): string {
    const token = parseToken(tokenLike);
    return `${token}.${this.#signature(resource, token).toString('base64url')}`;
  }

  /** Returns the token. Throws a TypeError unless it was signed for `resource`. */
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
