// The server's tarball includes its dependencies instead of declaring them, so `npm sbom` finds none
// there. This takes npm's CycloneDX document for the workspace, and keeps what the tarball holds.
import { execFileSync } from 'node:child_process';
import { ROOT, readManifest } from './workspace.js';

/**
 * @typedef {object} Sbom
 * @property {{ component: { 'bom-ref': string, name: string } }} metadata
 * @property {{ 'bom-ref': string }[]} components
 * @property {{ ref: string, dependsOn: string[] }[]} dependencies
 */

/** @type {(program: string, ...args: string[]) => string} */
const outputOf = (program, ...args) =>
  execFileSync(program, args, { cwd: ROOT, encoding: 'utf8', maxBuffer: 64e6, timeout: 600_000 });

/** @type {(tarball: string) => Sbom} */
export function sbomOf(tarball) {
  const { name, version } = readManifest(ROOT);
  const apps = ['lockstep', '@lockstep/console'].map((app) => `${app}@${version}`);
  const libraries = outputOf('tar', 'tzf', tarball).match(/@lockstep\/[^/\n]+/g) ?? [];
  const notices = outputOf('tar', 'xzOf', tarball, 'package/dist/THIRD-PARTY.txt');
  const held = new Set([
    ...apps,
    ...libraries.map((library) => `${library}@${version}`),
    ...(notices.match(/^\S+ \S+(?=: )/gm) ?? []).map((line) => line.replace(' ', '@')),
  ]);

  const flags = ['--sbom-format=cyclonedx', '--sbom-type=application', '--package-lock-only'];
  /** @type {Sbom} */
  const all = JSON.parse(outputOf('npm', 'sbom', ...flags));
  const components = [...held].sort().map((ref) => {
    const component = all.components.find((each) => each['bom-ref'] === ref);
    if (component === undefined) throw new Error(`${ref} is not in the lock file; run npm ci`);
    // npm names a workspace after its folder, and its properties describe the clone.
    const named = { ...component, name: ref.slice(0, ref.lastIndexOf('@')), properties: undefined };
    // The registry's `lockstep` is someone else's package.
    return apps.includes(ref) ? { ...named, purl: undefined } : named;
  });
  const dependencies = all.dependencies
    .filter(({ ref }) => held.has(ref))
    .map(({ ref, dependsOn }) => ({ ref, dependsOn: dependsOn.filter((each) => held.has(each)) }));
  const component = { ...all.metadata.component, name };
  dependencies.unshift({ ref: component['bom-ref'], dependsOn: apps });
  return { ...all, metadata: { ...all.metadata, component }, components, dependencies };
}
