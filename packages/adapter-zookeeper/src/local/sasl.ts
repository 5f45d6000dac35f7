import { createHash } from 'node:crypto';
import type { Random } from '@lockstep/model';

/**
 * DIGEST-MD5 (RFC 2831) as the Java client uses it. The client sends an empty token and gets the
 * challenge. It then sends one response, and the server proves that it knows the password too.
 */
const REALM = 'zk-sasl-md5';
/** The limit of RFC 2831, 2.1.2. Parsing a longer response could take minutes. */
const ANSWER_BYTES_MAX = 4096;

/** The first byte of a GSSAPI token. */
const KERBEROS_TAG = 0x60;
const NAME_SHOWN_MAX = 100;

/** The result of one token. `user` is set once the client is authenticated. */
export type SaslStep =
  | { readonly reply: Uint8Array | null; readonly user?: string }
  /** `isTemporary`: the fault is the server's, and the client should try again. */
  | { readonly failure: string; readonly isTemporary?: boolean };

/** Takes one connection's tokens, one at a time, and calls `done` once for each. */
export type SaslExchange = (token: Uint8Array, done: (step: SaslStep) => void) => void;

const NO_KERBEROS: SaslStep = {
  failure: 'the client uses Kerberos, but the JAAS file has no Krb5LoginModule',
};
const MALFORMED: SaslStep = { failure: 'the response does not answer the DIGEST-MD5 challenge' };

export class DigestMd5Exchange {
  readonly #passwords: ReadonlyMap<string, string>;
  readonly #nonce: string;
  #challenged = false;
  #complete = false;

  constructor(passwords: ReadonlyMap<string, string>, random: Random) {
    this.#passwords = passwords;
    const nonce = new Uint8Array(30);
    random.fill(nonce);
    this.#nonce = Buffer.from(nonce).toString('base64');
  }

  take(token: Uint8Array): SaslStep {
    if (this.#complete) return { failure: 'the exchange on this connection is already over' };
    if (!this.#challenged) {
      if (token[0] === KERBEROS_TAG) return NO_KERBEROS;
      this.#challenged = true;
      const challenge = `realm="${REALM}",nonce="${this.#nonce}",charset=utf-8,algorithm=md5-sess`;
      return { reply: Buffer.from(challenge) };
    }
    this.#complete = true;
    if (token.length > ANSWER_BYTES_MAX) return MALFORMED;
    return this.#verify(parseDirectives(Buffer.from(token).toString('utf8')));
  }

  #verify(given: ReadonlyMap<string, string>): SaslStep {
    const text = (name: string): string => given.get(name) ?? '';
    const user = text('username');
    const password = this.#passwords.get(user);
    const uri = text('digest-uri');
    const plain = text('qop') === '' || text('qop') === 'auth';
    const fresh = text('nonce') === this.#nonce && text('nc') === '00000001';
    if (!plain) return { failure: 'the client asks for a qop other than auth' };
    if (!fresh || text('realm') !== REALM) return MALFORMED;
    if (!/^zookeeper\//i.test(uri))
      return { failure: "the client's service name is not zookeeper" };
    const name = JSON.stringify(user.slice(0, NAME_SHOWN_MAX));
    if (password === undefined) return { failure: `the JAAS file has no user ${name}` };
    // `authzid` is only hashed. As in ZooKeeper, the client always acts under its own name.
    const authorized = given.get('authzid');
    const secret = md5(Buffer.concat([encode(user), encode(`:${REALM}:`), encode(password)]));
    const session = [
      this.#nonce,
      text('cnonce'),
      ...(authorized === undefined ? [] : [authorized]),
    ];
    const a1 = md5(Buffer.concat([secret, Buffer.from(`:${session.join(':')}`)])).toString('hex');
    const proof = (a2: string): string => {
      const parts = [a1, this.#nonce, text('nc'), text('cnonce'), 'auth', hex(a2)];
      return hex(parts.join(':'));
    };
    if (text('response') !== proof(`AUTHENTICATE:${uri}`)) {
      return { failure: `the password of ${name} is wrong` };
    }
    return { reply: Buffer.from(`rspauth=${proof(`:${uri}`)}`), user };
  }
}

const md5 = (bytes: Uint8Array): Buffer => createHash('md5').update(bytes).digest();
const hex = (text: string): string => md5(Buffer.from(text)).toString('hex');

/** Names and passwords are hashed as Latin-1 if they fit in it (RFC 2831, 2.1.2.1). */
function encode(text: string): Buffer {
  const isLatin = [...text].every((char) => (char.codePointAt(0) ?? 0) < 256);
  return Buffer.from(text, isLatin ? 'latin1' : 'utf8');
}

/** `name=value` and `name="value"` with commas between; a backslash quotes one character. */
function parseDirectives(text: string): ReadonlyMap<string, string> {
  const found = new Map<string, string>();
  for (const match of text.matchAll(/([\w-]+)=(?:"((?:[^"\\]|\\.)*)"|([^,]*))(?:,|$)/gs)) {
    const [, name = '', quoted, plain = ''] = match;
    found.set(name, quoted === undefined ? plain : quoted.replace(/\\(.)/gs, '$1'));
  }
  return found;
}
