import { execFileSync } from 'node:child_process';
import { join } from 'node:path';

/** Brings the command's bundle up to date, so that no test starts old code. */
export default function setup(): void {
  // Node parses this file at every start, for 90 ms. Only npm needs it: see `registryEnvironment`.
  if (process.env.NODE_EXTRA_CA_CERTS !== undefined) {
    process.env.TEST_EXTRA_CA_CERTS = process.env.NODE_EXTRA_CA_CERTS;
    delete process.env.NODE_EXTRA_CA_CERTS;
  }
  const script = join(import.meta.dirname, '../../scripts/build-bundle.js');
  execFileSync(process.execPath, [script], { stdio: 'inherit' });
}
