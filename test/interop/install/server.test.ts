// @module-tag release
// @module-tag first
// @module-tag manual

import { spawnSync } from 'node:child_process';
import {
  copyFileSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { VERSION } from '../../../apps/lockstep/src/version.ts';
import { AUTH } from '../../../packages/adapter-etcd/src/wire/api.ts';
import { CACHE } from '../../../scripts/bundle.js';
import { Cluster } from '../../support/cluster.ts';
import { Etcd } from '../../support/etcd.ts';
import { Redis } from '../../support/redis.ts';
import { isLong } from '../../support/rounds.ts';
import { expectSourceInStack } from '../../support/stack.ts';
import { installInto, pack, ROOT, run } from '../../support/tarballs.ts';
import { testBankExample } from './bank-example.ts';
import { followTutorial, installAsInTutorial } from './getting-started.ts';
import { hasClients, InstalledDemo } from './readme-example.ts';

const directory = mkdtempSync(join(tmpdir(), 'lockstep-install-'));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

describe('the tarball, installed offline in an empty project', () => {
  const project = join(directory, 'project');
  const installed = join(project, 'node_modules/lockstep-server');
  const bin = join(project, 'node_modules/.bin');
  let demo: InstalledDemo;

  beforeAll(async () => {
    const bundle = join(ROOT, 'apps/lockstep/dist/bundle');
    const otherCache = join(bundle, 'v0.0.0-linux-x64.cache');
    // Not an empty file: a test that runs meanwhile damages the middle of each cache in its copy.
    copyFileSync(join(bundle, CACHE), otherCache);
    const tarballs = await pack(ROOT, directory).finally(() => rmSync(otherCache, { force: true }));
    await installInto(project, '--offline', ...tarballs);
    demo = await InstalledDemo.start(bin);
  }, 1_200_000);
  afterAll(() => demo?.stop());

  it.skipIf(!hasClients)("runs the README's example", () => demo.expectReadmeExample());

  it('runs "Getting started"', () => followTutorial(demo, ROOT, join(directory, 'first-lock')));

  describe.runIf(existsSync('/usr/lib/postgresql') || process.env.CI)('the bank example', () =>
    testBankExample(project),
  );

  it('reports the version of the clone, for itself and for each member', async () => {
    const lockstep = join(bin, 'lockstep');
    expect(await run(project, lockstep, '--version')).toBe(`${VERSION}\n`);
    const admin = `127.0.0.1:${demo.port(7070)}`;
    const { members } = JSON.parse(
      await run(project, lockstep, 'status', '--json', '--admin', admin),
    );
    expect(members.map(({ version }) => version)).toEqual([VERSION, VERSION, VERSION]);
    const redis = await Redis.open(demo.port(6379));
    expect(await redis.call('INFO', 'server')).toContain(`lockstep_version:${VERSION}\r\n`);
    redis.close();
  });

  it('serves the console with all its files', async () => {
    const origin = `http://127.0.0.1:${demo.port(7070)}/`;
    const page = await (await fetch(origin)).text();
    const assets = page.match(/assets\/[\w.-]+/g) ?? [];
    expect(assets).toContainEqual(expect.stringMatching(/\.js$/));
    for (const asset of assets) expect((await fetch(origin + asset)).status).toBe(200);
  });

  it('has the worker that hashes passwords', async () => {
    const etcd = new Etcd(demo.port(2379));
    await etcd.call(AUTH.userAdd, { name: 'app', password: 'secret' });
    expect((await etcd.call(AUTH.userList)).users).toEqual(['app']);
    etcd.close();
  });

  // Workers and child processes import the modules themselves, not the bundle.
  it('can load every command, also those that are imported on demand', async () => {
    const app = join(installed, 'dist/node_modules/lockstep/dist/cli');
    const imports = readdirSync(app)
      .filter((file) => file.endsWith('.js'))
      .flatMap((file) => readFileSync(join(app, file), 'utf8').match(/import\('.*?'\)/g) ?? [])
      .concat("import('../commands/run/demo/tour.js')", "import('@lockstep/fencing')")
      .map((call) => `await ${call}`);
    expect(imports.length).toBeGreaterThan(5);
    await run(app, process.execPath, '--input-type=module', '-e', imports.join(';'));
  });

  it('has every package that the bundle loads on demand', async () => {
    const app = join(installed, 'dist/node_modules/lockstep/dist');
    const bundle = readFileSync(join(app, 'bundle/lockstep.js'), 'utf8');
    const loads = (bundle.match(/(?<=exports = )__createRequire\(.*\);/g) ?? []).filter(
      // It is optional, and fits one platform.
      (load) => !load.includes('msgpackr-extract'),
    );
    expect(loads.length).toBeGreaterThan(4);
    const program = `
      const { createRequire: __createRequire } = require('node:module');
      const __mainUrl = require('node:url').pathToFileURL('main.js');
      ${loads.join('')}
      import('@lockstep/fencing');`;
    await run(app, process.execPath, '-e', program);
  });

  it('starts a member without the GSSAPI library, unless it uses Kerberos', async () => {
    const at = (name: string): string => join(directory, name);
    // The loader stops at the first file of this name.
    writeFileSync(at('libgssapi_krb5.so.2'), '');
    const env = { LD_LIBRARY_PATH: directory };
    const main = realpathSync(join(bin, 'lockstep'));
    const cluster = await Cluster.start(1, [], { main, env: () => env });
    onTestFinished(() => cluster.stop());
    expect(readFileSync(`/proc/${cluster.members[0]!.pid}/maps`, 'utf8')).not.toMatch(
      /koffi|gssapi/,
    );

    const options = `useKeyTab=true keyTab="${at('jaas')}" principal="zookeeper/localhost"`;
    writeFileSync(at('jaas'), `Server { Krb5LoginModule required ${options}; };`);
    const config = [main, 'config', '--zookeeper-jaas-file', at('jaas')];
    const { stderr } = spawnSync(process.execPath, config, { cwd: project, env, encoding: 'utf8' });
    // Only a binding that has loaded can name the file.
    expect(stderr).toMatch(/libgssapi_krb5\.so\.2.*install the package/);
  });

  it('has the decoders of key stores', async () => {
    const app = join(installed, 'dist/node_modules/lockstep/dist');
    await run(app, process.execPath, '-e', "require('jks-js'); require('node-forge')");
  });

  it('names our source files in a stack trace', () => expectSourceInStack(join(bin, 'lockstep')));

  it('has a code cache only for the Node.js that packed it', () => {
    const files = readdirSync(join(installed, 'dist/node_modules/lockstep/dist/bundle'));
    expect(files.filter((file) => file.endsWith('.cache'))).toEqual([CACHE]);
  });

  it('is under 60 MB, with licences and without tests or tools', () => {
    const files = readdirSync(installed, { recursive: true, encoding: 'utf8' });
    const bytes = files.reduce((sum, file) => sum + statSync(join(installed, file)).size, 0);
    expect(bytes).toBeLessThan(60e6);
    const unwanted = /\.test\.|(^|\/)(tests?|simulator|mutants|vitest|typescript|nx|@types)(\/|$)/;
    expect(files.filter((file) => unwanted.test(file))).toEqual([]);
    expect(files).toContain('LICENSE');
    expect(files).toContain('dist/node_modules/classic-level/deps/snappy/snappy/COPYING');
    expect(readFileSync(join(installed, 'dist/THIRD-PARTY.txt'), 'utf8')).toMatch(/^ws .*: MIT$/m);
    expect(files).toContain('dist/node_modules/lockstep/dist/console/licenses/preact/LICENSE');
    expect(readFileSync(join(installed, 'dist/THIRD-PARTY.txt'), 'utf8')).toMatch(/^uplot .*MIT$/m);
    expect(existsSync(join(ROOT, 'dist')), 'left in the clone').toBe(false);
  });
});

describe.runIf(isLong)('under Yarn 4', () => {
  const yarn = join(directory, 'yarn/node_modules/.bin/yarn');
  let tarball: string;
  beforeAll(async () => {
    await installInto(join(directory, 'yarn'), '@yarnpkg/cli-dist@4.19.0');
    [tarball] = await pack(ROOT, directory);
  }, 1_200_000);

  it.for(['pnp', 'node-modules'])(
    'runs with the linker %s',
    { timeout: 600_000 },
    async (linker) => {
      const project = mkdtempSync(join(directory, 'with yarn '));
      const settings = {
        nodeLinker: linker,
        enableTelemetry: false,
        enableNetwork: false,
        globalFolder: join(directory, 'yarn/global'),
      };
      writeFileSync(join(project, '.yarnrc.yml'), JSON.stringify(settings));
      writeFileSync(join(project, 'package.json'), '{}');
      await run(project, yarn, 'add', `lockstep-server@file:${tarball}`);
      expect(await run(project, yarn, 'lockstep', '--version')).toBe(`${VERSION}\n`);
      const program = `require('lockstep-server/testing').startTestServer()
      .then((server) => server.stop()).then(() => console.log('stopped'))`;
      expect(await run(project, yarn, 'node', '-e', program)).toBe('stopped\n');
    },
  );
});

// These start from the last commit, not from the working tree.
describe.runIf(isLong && hasClients)('from a fresh clone that is deleted afterwards', () => {
  async function expectWorks(install: (clone: string, target: string) => Promise<string>) {
    const work = mkdtempSync(join(directory, 'route-'));
    const clone = join(work, 'clone');
    await run(work, 'git', 'clone', '--quiet', ROOT, clone);
    const bin = await install(clone, join(work, 'target'));
    expect(await run(clone, 'git', 'status', '--porcelain')).toBe('');
    rmSync(clone, { recursive: true });
    const demo = await InstalledDemo.start(bin);
    try {
      await demo.expectReadmeExample();
    } finally {
      await demo.stop();
    }
  }

  it('installs by git URL', { timeout: 1_200_000 }, () =>
    expectWorks(async (clone, project) => {
      await installInto(project, `git+file://${clone}`);
      return join(project, 'node_modules/.bin');
    }),
  );

  it('packs before npm ci, and installs globally', { timeout: 1_200_000 }, () =>
    expectWorks(async (clone, prefix) => {
      await run(
        clone,
        'npm',
        'install',
        '--global',
        '--prefix',
        prefix,
        ...(await pack(clone, clone)),
      );
      return join(prefix, 'bin');
    }),
  );
});

it.runIf(isLong)('"Getting started" works in a fresh clone', { timeout: 1_200_000 }, async () => {
  const work = mkdtempSync(join(directory, 'tutorial-'));
  const clone = join(work, 'clone');
  await run(work, 'git', 'clone', '--quiet', ROOT, clone);
  const demo = await InstalledDemo.start(await installAsInTutorial(clone, join(work, 'global')));
  onTestFinished(() => demo.stop());
  await followTutorial(demo, clone, join(work, 'first-lock'));
});
