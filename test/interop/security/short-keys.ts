import { createSecureContext } from 'node:tls';
import { issue } from '../../support/pki.ts';

async function isShortKeyRefused(): Promise<boolean> {
  const { cert, key } = await issue('short', { keyType: 'RSA-1024' });
  try {
    createSecureContext({ cert, key });
    return false;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ERR_SSL_EE_KEY_TOO_SMALL') return true;
    throw error;
  }
}

/** Members keep OpenSSL's security level, which depends on the build of Node.js. */
export const refusesShortKeys: boolean = await isShortKeyRefused();
