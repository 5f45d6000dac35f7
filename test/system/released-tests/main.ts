// Runs the releases' own tests against this build. docs/internals/testing.md describes the options.
import { existsSync, mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PREVIOUS, RELEASES } from '../../support/previous-build.ts';
import { DIFFERENCES } from './differences.ts';
import { FILES } from './files.ts';
import { runFiles } from './run.ts';
import { makeTree } from './tree.ts';
import { disagreements } from './verdict.ts';

const TESTED = RELEASES.filter(({ featureLevel }) => featureLevel >= 5);

function refuse(message: string): never {
  const versions = TESTED.map(({ version }) => version).join(', ');
  console.error(`${message} Name releases (${versions}), or parts of the paths in files.ts.`);
  process.exit(2);
}

const words = process.argv.slice(2).map((word) => (word === '--latest' ? PREVIOUS : word));
const named = TESTED.filter(({ version }) => words.includes(version));
const parts = words.filter((word) => !named.some(({ version }) => version === word));
for (const part of parts) {
  if (!FILES.some((file) => file.includes(part)))
    refuse(`Nothing matches ${JSON.stringify(part)}.`);
}
const selected = FILES.filter(
  (file) => parts.length === 0 || parts.some((part) => file.includes(part)),
);

const report: string[] = [];
let hasFailed = false;
for (const release of named.length > 0 ? named : TESTED) {
  const tree = realpathSync(mkdtempSync(join(tmpdir(), `lockstep-${release.version}-`)));
  try {
    makeTree(release, tree);
    const files = selected.filter((file) => existsSync(join(tree, file)));
    if (files.length === 0) continue;
    const listed = DIFFERENCES.filter(
      ({ releases, file }) => releases.includes(release.version) && files.includes(file),
    );
    const problems = disagreements(await runFiles(tree, files), listed);
    hasFailed ||= problems.length > 0;
    report.push(
      `${release.version}: ${files.length} files, ${listed.length} listed differences, ${problems.length} problems`,
      ...problems,
    );
  } finally {
    rmSync(tree, { recursive: true, force: true });
  }
}
if (report.length === 0) refuse('The selected releases have none of these files.');
console.log(report.join('\n'));
if (hasFailed) console.log('Fix the product, or update test/system/released-tests/differences.ts.');
// Vitest has set the exit code for the expected failures too.
process.exitCode = hasFailed ? 1 : 0;
