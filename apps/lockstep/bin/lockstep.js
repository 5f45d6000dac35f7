#!/usr/bin/env node
// npm links a command when it installs, which is before the first build: what it links must be in
// the repository, so it cannot be dist/main.js itself.
import { existsSync } from 'node:fs';

const IN_CLONE = '../dist/main.js';
const IN_TARBALL = '../../../dist/node_modules/lockstep/dist/main.js';

const main = [IN_CLONE, IN_TARBALL].map((path) => new URL(path, import.meta.url)).find(existsSync);
if (Number.parseInt(process.versions.node, 10) < 26) {
  const found = `${process.execPath} is ${process.versions.node}`;
  console.error(`lockstep: needs Node.js 26 or later, but ${found}; install a newer Node.js`);
  // As for a wrong setting, so that systemd does not restart the member.
  process.exitCode = 2;
} else if (main === undefined) {
  console.error('lockstep: not built yet; run `npm run build` in the repository first');
  process.exitCode = 1;
} else if (process.versions.pnp !== undefined) {
  const { restartWithoutPnp } = await import(new URL('without-pnp.js', main).href);
  restartWithoutPnp();
} else if (process.argv[2] === 'serve') {
  const { launchMember } = await import(new URL('member/launch.js', main).href);
  await launchMember(main);
} else {
  await import(main.href);
}
