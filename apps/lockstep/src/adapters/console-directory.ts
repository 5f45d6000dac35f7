import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

const IN_TARBALL = new URL('../console', import.meta.url);
const IN_CLONE = new URL('../../../console/dist', import.meta.url);

/** Where the console's static files are, or will be once `npm run build` has run. */
export const consoleDirectory = (): string =>
  fileURLToPath(existsSync(IN_TARBALL) ? IN_TARBALL : IN_CLONE);
