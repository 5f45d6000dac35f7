import { existsSync, readdirSync, readFileSync } from 'node:fs';

const manifest = new URL('../package.json', import.meta.url);
const changesets = new URL('../../../.changeset/', import.meta.url);

const { version } = JSON.parse(readFileSync(manifest, 'utf8')) as { version: string };
const pending = (existsSync(changesets) ? readdirSync(changesets) : [])
  .filter((file) => file.endsWith('.md'))
  .map((file) => readFileSync(new URL(file, changesets), 'utf8'));

/** The installed server has no changesets: packing writes this value into its manifest. */
export const VERSION: string = versionAfter(version, pending);

/** A build with pending changesets has the version that they lead to, followed by `-dev`. */
export function versionAfter(release: string, changes: readonly string[]): string {
  if (changes.length === 0) return release;
  const [major = 0, minor = 0, patch = 0] = release.split('.').map(Number);
  const bumps = changes.map((text) => text.split('---')[1]).join();
  if (/\bmajor\b/.test(bumps)) return `${major + 1}.0.0-dev`;
  if (/\bminor\b/.test(bumps)) return `${major}.${minor + 1}.0-dev`;
  return `${major}.${minor}.${patch + 1}-dev`;
}

/** The release that a member runs. The previous release adds `-dev` to its own number. */
export const releaseOf = ({ version }: { version: string }): string =>
  version === '0.11.0-dev' ? '0.11.0' : version;
