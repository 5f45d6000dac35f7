// Streams in the age format. The library is loaded only when a key is used.
import { setImmediate } from 'node:timers/promises';
import type { Bytes } from '../target/target.ts';

/** Turns plain bytes into stored bytes, or the reverse. */
export type Cipher = (bytes: Bytes) => AsyncIterable<Uint8Array>;

export const AGE_HEAD = 'age-encryption.org/v1\n';
/** The format's chunk. Encryption lets the event loop run after each. */
const CHUNK_BYTES = 64 * 1024;

export class DecryptionError extends Error {
  readonly fault: 'wrong key' | 'damaged';

  constructor(fault: DecryptionError['fault']) {
    super(fault === 'damaged' ? 'it cannot be decrypted' : 'it is encrypted to another key');
    this.fault = fault;
  }
}

export const isEncrypted = (head: Uint8Array): boolean =>
  Buffer.from(head.subarray(0, AGE_HEAD.length)).toString('latin1') === AGE_HEAD;

export async function newKeyPair(): Promise<{ secretKey: string; publicKey: string }> {
  const age = await import('age-encryption');
  const secretKey = await age.generateX25519Identity();
  return { secretKey, publicKey: await age.identityToRecipient(secretKey) };
}

/** Encrypts so that the secret key of any of `publicKeys` decrypts. Rejects if one is invalid. */
export async function encryptTo(publicKeys: readonly string[]): Promise<Cipher> {
  if (publicKeys.length === 0) throw new Error('no public key was given');
  const encrypter = new (await import('age-encryption')).Encrypter();
  for (const key of publicKeys) {
    try {
      encrypter.addRecipient(key);
    } catch {
      // The text is not repeated, because it may be a secret.
      throw new Error(
        /AGE-SECRET-KEY/i.test(key)
          ? 'this is a secret key; pass its public key, which begins with age1'
          : 'this is not an age public key (age1…); `lockstep backup keygen` makes one',
      );
    }
  }
  return (bytes) => through(paced(bytes), (stream) => encrypter.encrypt(stream));
}

/** Decrypts with any key in the text of a key file. The stream fails with a `DecryptionError`. */
export async function decryptWith(keyFile: string): Promise<Cipher> {
  const decrypter = new (await import('age-encryption')).Decrypter();
  const lines = keyFile.split(/[\r\n]/).map((line) => line.trim());
  const keys = lines.filter((line) => line !== '' && !line.startsWith('#'));
  if (keys.length === 0) throw new Error('it holds no key');
  for (const key of keys) {
    try {
      decrypter.addIdentity(key);
    } catch {
      if (key.startsWith('age1')) throw new Error('it holds a public key, not the secret key');
      if (/^(age-encryption|-----BEGIN AGE)/.test(key)) {
        throw new Error('it is encrypted itself; decrypt it with `age -d` first');
      }
      throw new Error('it has a line that is not an age secret key (AGE-SECRET-KEY-1…)');
    }
  }
  const explain = (error: Error): Error =>
    new DecryptionError(error.message.startsWith('no identity matched') ? 'wrong key' : 'damaged');
  return (bytes) => through(bytes, (stream) => decrypter.decrypt(stream), explain);
}

async function* paced(bytes: Bytes): AsyncGenerator<Uint8Array> {
  let sinceYield = 0;
  for await (const chunk of bytes) {
    for (let at = 0; at < chunk.length; at += CHUNK_BYTES) {
      const slice = chunk.subarray(at, at + CHUNK_BYTES);
      yield slice;
      sinceYield += slice.length;
      if (sinceYield < CHUNK_BYTES) continue;
      sinceYield = 0;
      await setImmediate();
    }
  }
}

/** Sends bytes through a web stream. Errors of the source pass unchanged, and it gets closed. */
async function* through(
  bytes: Bytes,
  transform: (stream: ReadableStream<Uint8Array>) => Promise<ReadableStream<Uint8Array>>,
  explain = (error: Error): Error => error,
): AsyncGenerator<Uint8Array> {
  let sourceError: unknown;
  const source = (async function* () {
    try {
      yield* bytes;
    } catch (error) {
      sourceError = error;
      throw error;
    }
  })();
  const input = new ReadableStream<Uint8Array>({
    async pull(controller) {
      const { done, value } = await source.next();
      if (done) controller.close();
      else controller.enqueue(value);
    },
  });
  try {
    yield* await transform(input);
  } catch (error) {
    throw sourceError ?? explain(error as Error);
  } finally {
    // Not awaited: a stalled source must not hold up the caller.
    source.return().catch(() => {});
  }
}
