import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { decryptWith, encryptTo, newKeyPair, readAll } from '../src/index.ts';

const [ours, spare, other] = [await newKeyPair(), await newKeyPair(), await newKeyPair()];
const encrypt = await encryptTo([ours.publicKey, spare.publicKey]);
const decrypt = await decryptWith(`# old\r\n${other.secretKey}\r\n\r\n ${spare.secretKey} \r\n`);
const plain = randomBytes(200_000);

test.each([0, 65_536, 200_000])('any of the keys decrypts %i bytes', async (size) => {
  const content = plain.subarray(0, size);
  expect((await readAll(decrypt(encrypt([content])))).equals(content)).toBe(true);
});

test('a wrong key, damage and a failing source are told apart', async () => {
  const stored = await readAll(encrypt([plain]));
  const wrong = await decryptWith(other.secretKey);
  await expect(readAll(wrong([stored]))).rejects.toMatchObject({ fault: 'wrong key' });
  for (const length of [0, 30, 70_000, stored.length - 1]) {
    const truncated = decrypt([stored.subarray(0, length)]);
    await expect(readAll(truncated)).rejects.toMatchObject({ fault: 'damaged' });
  }
  const reason = new Error('the network failed');
  function* failing() {
    yield stored.subarray(0, 100_000);
    throw reason;
  }
  await expect(readAll(decrypt(failing()))).rejects.toBe(reason);
  await expect(readAll(encrypt(failing()))).rejects.toBe(reason);
});

test('encryption reads only as far as its reader, and lets the event loop run', async () => {
  let [chunks, isClosed, turns] = [0, false, 0];
  function* source() {
    try {
      for (; chunks < 1000; chunks++) yield plain;
    } finally {
      isClosed = true;
    }
  }
  const turn = () => {
    turns++;
    if (!isClosed) setImmediate(turn);
  };
  turn();
  let size = 0;
  for await (const part of encrypt(source())) {
    size += part.length;
    if (size > 10 * 65_536) break;
  }
  expect(turns).toBeGreaterThan(8);
  await expect.poll(() => isClosed).toBe(true);
  expect(chunks).toBeLessThan(10);
});

test('a bad key is named, and never repeated', async () => {
  await expect(encryptTo([ours.secretKey])).rejects.toThrow(/^this is a secret key; [a-z ,1]+$/);
  await expect(encryptTo([ours.publicKey.slice(0, -1)])).rejects.toThrow('not an age public key');
  await expect(decryptWith(ours.publicKey)).rejects.toThrow('it holds a public key');
  await expect(decryptWith('# nothing\n')).rejects.toThrow('it holds no key');
  await expect(decryptWith(ours.secretKey.slice(0, -1))).rejects.toThrow('not an age secret key');
});
