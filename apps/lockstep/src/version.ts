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

/** Releases that report another version, by that version and their feature level. */
const MISNAMED: Readonly<Record<string, string>> = { '0.1.0 2': '0.2.0', '0.2.0+dev 3': '0.3.0' };

/** The release that a member runs. */
export function releaseOf(member: { version: string; featureLevel: number }): string {
  return MISNAMED[`${member.version} ${member.featureLevel}`] ?? member.version;
}
