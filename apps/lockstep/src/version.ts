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

/**
 * The release that a member runs. Release 0.2.0 reports itself as 0.1.0, at feature level 2.
 * Releases 0.3.0 to 0.5.0 report the release before them, followed by `+dev`.
 * Releases 0.6.0 to 0.10.0 add `-dev` to their own number.
 */
export function releaseOf(member: { version: string; featureLevel: number }): string {
  if (/^0\.([6-9]|10)\.0-dev$/.test(member.version)) return member.version.replace('-dev', '');
  if (member.version === '0.4.0+dev') return '0.5.0';
  if (member.version === '0.3.0+dev') return '0.4.0';
  if (member.version === '0.2.0+dev') return '0.3.0';
  return member.version === '0.1.0' && member.featureLevel === 2 ? '0.2.0' : member.version;
}
