// npm run release [-- --base TAR]: sets the next version, builds all that is published, and installs
// each file for a smoke test. The folder release/VERSION appears only if every step has passed.
import { execFileSync, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { homedir } from 'node:os';
import { delimiter, join } from 'node:path';
import { parseArgs } from 'node:util';
import { buildImage } from './image.js';
import { sbomOf } from './sbom.js';
import { CHART, JAVA_CLIENT, ROOT, readManifest, wheelArguments } from './workspace.js';

const STEP_MS_MAX = 3_600_000;
const TOOLS = process.env.LOCKSTEP_TOOLS ?? join(homedir(), '.cache', 'lockstep-tools');
const DRAFT = join(ROOT, 'release', 'draft');

/** @type {(program: string, ...args: string[]) => void} */
function run(program, ...args) {
  console.log(`\n== ${program} ${args.join(' ')}`);
  execFileSync(program, args, { cwd: ROOT, stdio: 'inherit', timeout: STEP_MS_MAX });
}

/** @param {string | undefined} base */
function checkPrerequisites(base) {
  for (const program of [
    'buildah',
    'helm',
    'go',
    'mvn',
    'python3',
    join(TOOLS, 'kubernetes', 'bin', 'kube-apiserver'),
  ]) {
    if (
      spawnSync(program, [program === 'go' ? 'help' : '--help'], { timeout: STEP_MS_MAX })
        .status !== 0
    ) {
      throw new Error(`${program} does not run; see "Make a release" in CONTRIBUTING.md`);
    }
  }
  if (base !== undefined && !fs.existsSync(base)) {
    throw new Error(`${base} does not exist; \`.ci/install-machine base\` makes a base image`);
  }
}

/** @type {(...args: string[]) => string} */
const git = (...args) => execFileSync('git', args, { cwd: ROOT, encoding: 'utf8' }).trim();

/** @type {(file: string) => string} */
const sha256 = (file) => createHash('sha256').update(fs.readFileSync(file)).digest('hex');

/** @param {string} version */
function checkIsNew(version) {
  if (fs.existsSync(join(ROOT, 'release', version))) {
    throw new Error(`release/${version} exists; add a changeset, or delete it to build it again`);
  }
  const tag = `v${version}`;
  if (git('tag', '--list', tag) !== '' && git('diff', '--name-only', tag) !== '') {
    throw new Error(`the files differ from the tag ${tag}; add a changeset, or check out the tag`);
  }
}

/** @param {string} version */
function packGoAndJava(version) {
  const go = `lockstep-go-${version}`;
  run('tar', '-czf', join(DRAFT, `${go}.tar.gz`), `--transform=s,^go,${go},`, '-Cclients', 'go');
  const java = `lockstep-client-${version}`;
  fs.rmSync(join(JAVA_CLIENT, 'target'), { recursive: true, force: true });
  run('mvn', '-q', '-B', '-f', JAVA_CLIENT, 'package');
  fs.copyFileSync(join(JAVA_CLIENT, 'target', `${java}.jar`), join(DRAFT, `${java}.jar`));
  fs.copyFileSync(join(JAVA_CLIENT, 'pom.xml'), join(DRAFT, `${java}.pom`));
}

function writeChecksums() {
  const lines = fs.readdirSync(DRAFT).map((name) => `${sha256(join(DRAFT, name))}  ${name}\n`);
  fs.writeFileSync(join(DRAFT, 'SHA256SUMS'), lines.join(''));
}

async function release() {
  const { base } = parseArgs({ options: { base: { type: 'string' } } }).values;
  process.env.PATH = [join(TOOLS, 'helm', 'bin'), process.env.PATH].join(delimiter);
  checkPrerequisites(base);
  const commit = git('describe', '--always', '--dirty', '--long');

  run('npm', 'run', 'release:version');
  const { name, version } = readManifest(ROOT);
  checkIsNew(version);
  fs.rmSync(DRAFT, { recursive: true, force: true });
  fs.mkdirSync(DRAFT, { recursive: true });
  const from = base === undefined ? 'as in the Dockerfile' : `a local file, sha256 ${sha256(base)}`;
  fs.writeFileSync(join(DRAFT, 'SOURCE.txt'), `commit: ${commit}\nbase image: ${from}\n`);

  const pack = ['pack', '--loglevel=warn', '--pack-destination', DRAFT];
  run('npm', ...pack);
  run('npm', ...pack, '--workspace=packages');
  run('python3', ...wheelArguments(DRAFT));
  packGoAndJava(version);
  run('helm', 'package', CHART, '--destination', DRAFT);
  run('npm', 'run', 'site:build');
  run('tar', '-czf', join(DRAFT, `lockstep-manual-${version}.tar.gz`), '-C', 'site/dist', '.');
  const server = join(DRAFT, `${name}-${version}`);
  const tarball = `${server}.tgz`;
  console.log('\n== the SBOM, the image and the checksums');
  fs.writeFileSync(`${server}.cdx.json`, `${JSON.stringify(sbomOf(tarball), null, 2)}\n`);
  await buildImage({ tarball, tag: `${name}:${version}`, archive: `${server}.image.tar`, base });
  writeChecksums();

  run('npx', '--no-install', 'vitest', 'run', '--config', 'test/release/vitest.config.ts');
  fs.renameSync(DRAFT, join(ROOT, 'release', version));
  console.log(`Release ${version} is in release/${version}. Nothing was published.`);
}

await release().catch((error) => {
  console.error(`The release failed: ${error.message}`);
  process.exitCode = 1;
});
