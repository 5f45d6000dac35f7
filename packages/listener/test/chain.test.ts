import { X509Certificate } from 'node:crypto';
import { expect, test } from 'vitest';
import { issue, type Shape } from '../../../test/support/pki.ts';
import { clientUsageFault } from '../src/chain.ts';

const [SIGNATURE, ENCIPHERMENT, AGREEMENT, DECIPHER_ONLY] = [1, 4, 16, 256];
const FAULT = 'its key usage lacks digitalSignature';
/** A serial number with the bytes of a key usage extension. */
const resembling = (bits: string): string => `0603551d0f0404030200${bits}`;

test.each<[Shape, string | undefined]>([
  [{}, undefined],
  [{ keyUsage: SIGNATURE }, undefined],
  [{ keyUsage: AGREEMENT | DECIPHER_ONLY }, undefined],
  [{ keyUsage: ENCIPHERMENT }, FAULT],
  [{ keyUsage: SIGNATURE, serial: resembling('20') }, undefined],
  [{ keyUsage: ENCIPHERMENT, serial: resembling('80') }, FAULT],
])('the key usage of a client certificate with %o', async (shape, fault) => {
  const { pem } = await issue('ada', shape);
  expect(clientUsageFault(new X509Certificate(pem).toLegacyObject())).toBe(fault);
});
