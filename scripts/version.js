// Turns the pending changesets into the next version. `changeset version` knows only the workspaces,
// so this script also updates the root package, the chart, the Python and Java clients, the one
// changelog and the lock file.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  APP,
  CHART,
  JAVA_CLIENT,
  PYTHON_CLIENT,
  ROOT,
  readManifest,
  runNode,
  runNpm,
  writeManifest,
} from './workspace.js';

const changesets = join(ROOT, '.changeset');
const entries = readdirSync(changesets)
  .filter((file) => file.endsWith('.md'))
  .map((file) => readFileSync(join(changesets, file), 'utf8'))
  .map((text) => text.replace(/^\s*---.*?---/s, '').trim())
  .map((summary) => `- ${summary.replace(/\s*\n\s*/g, ' ')}\n`);

if (entries.length > 0) {
  runNode(join(ROOT, 'node_modules', '@changesets', 'cli', 'bin.js'), ['version']);
  const section = `## ${readManifest(APP).version}\n\n${entries.join('')}\n`;
  const changelog = join(ROOT, 'CHANGELOG.md');
  const before = readFileSync(changelog, 'utf8');
  writeFileSync(
    changelog,
    before.replace(/^(?=## )/m, () => section),
  );
}

const { version } = readManifest(APP);
writeManifest(ROOT, { ...readManifest(ROOT), version });
const chart = join(CHART, 'Chart.yaml');
const CHART_VERSIONS = /(?<=^(?:version|appVersion): ["']?)\d[\w.+-]*/gm;
writeFileSync(chart, readFileSync(chart, 'utf8').replace(CHART_VERSIONS, version));
const project = join(PYTHON_CLIENT, 'pyproject.toml');
writeFileSync(project, readFileSync(project, 'utf8').replace(/(?<=^version = ")[^"]+/m, version));
const JAVA_VERSION = /(?<=lockstep-client<\/artifactId>\s*<version>)[^<]+/;
for (const file of ['pom.xml', 'README.md'].map((name) => join(JAVA_CLIENT, name))) {
  writeFileSync(file, readFileSync(file, 'utf8').replace(JAVA_VERSION, version));
}
runNpm(['install', '--package-lock-only']);
console.log(`The version is ${version}. Edit CHANGELOG.md for users, commit, and tag v${version}.`);
