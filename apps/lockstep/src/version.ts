import { existsSync, readdirSync, readFileSync } from 'node:fs';

const manifest = new URL('../package.json', import.meta.url);
const changesets = new URL('../../../.changeset', import.meta.url);

const { version } = JSON.parse(readFileSync(manifest, 'utf8')) as { version: string };
const unreleased = existsSync(changesets) && readdirSync(changesets).some((f) => f.endsWith('.md'));

/**
 * The last release, followed by `+dev` while changesets are pending. The installed server has no
 * changesets: packing writes this value into its manifest.
 */
export const VERSION: string = unreleased ? `${version}+dev` : version;

/**
 * The release that a member runs. Release 0.2.0 reports itself as 0.1.0, at feature level 2.
 * Releases 0.3.0 to 0.5.0 report the release before them, followed by `+dev`.
 */
export function releaseOf(member: { version: string; featureLevel: number }): string {
  if (member.version === '0.4.0+dev') return '0.5.0';
  if (member.version === '0.3.0+dev') return '0.4.0';
  if (member.version === '0.2.0+dev') return '0.3.0';
  return member.version === '0.1.0' && member.featureLevel === 2 ? '0.2.0' : member.version;
}
