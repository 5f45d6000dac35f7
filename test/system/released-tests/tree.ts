import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { extractRelease, type Release } from '../../support/previous-build.ts';
import { TOOLS } from '../../support/tools.ts';

const ROOT = join(import.meta.dirname, '../../..');

/** What lets these files run at all. No assertion changes. */
const EDITS = [
  ['test/interop/etcd-targets.ts', 'src/store/feature-level.ts', 'src/index.ts'],
  ['test/interop/redis-bullmq.test.ts', 'describe.runIf(isLong)', 'describe'],
  ['test/support/certificates.ts', 'commands/certificates.ts', 'commands/run/certificates.ts'],
  ['test/system/one-holder/one-holder.test.ts', 'src/arrival.ts', 'src/late/time-limits.ts'],
] as const;

/** The upgrade step for `fenceRequests`. A test's own `resource` comes later, and so wins. */
function nameResources(directory: string): void {
  for (const name of ['http', 'http-resource', 'http-transaction']) {
    const path = join(directory, `packages/fencing/test/${name}.test.ts`);
    const source = readFileSync(path, 'utf8')
      .replaceAll('fenceRequests(options as HttpFence)', 'fenceRequests({ ...options })')
      .replaceAll('fenceRequests({', "fenceRequests({ resource: 'path',");
    writeFileSync(path, source);
  }
}

/** Up to 0.7.0, the tests need this program, which today's installer no longer builds. */
function buildGoLocks(directory: string): void {
  const cwd = join(directory, 'test/interop/redis/locks/go');
  if (!existsSync(cwd)) return;
  const env = { ...process.env, CGO_ENABLED: '0' };
  const output = join(TOOLS, 'go-redis-locks');
  execFileSync('go', ['build', '-trimpath', '-o', output, '.'], { cwd, env, stdio: 'inherit' });
}

/** Fills `directory` with the release's tests and helpers, and links to this build's product. */
export function makeTree(release: Release, directory: string): void {
  extractRelease(release, directory);
  for (const [file, before, after] of EDITS) {
    const path = join(directory, file);
    if (existsSync(path)) writeFileSync(path, readFileSync(path, 'utf8').replace(before, after));
  }
  nameResources(directory);
  buildGoLocks(directory);
  const product = ['packages', 'apps']
    .flatMap((parent) => readdirSync(join(directory, parent)).map((name) => join(parent, name)))
    .flatMap((home) => ['src', 'dist', 'node_modules'].map((folder) => join(home, folder)));
  for (const path of [...product, 'node_modules', 'test/node_modules']) {
    rmSync(join(directory, path), { recursive: true, force: true });
    if (existsSync(join(ROOT, path))) symlinkSync(join(ROOT, path), join(directory, path));
  }
}
