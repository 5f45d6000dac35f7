// @module-tag release
// @module-tag manual

import { once } from 'node:events';
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { EtcdFixture } from '../../packages/adapter-etcd/test/etcd-fixture.ts';
import { manualPath, readManual } from '../support/manual.ts';
import { freePorts } from '../support/ports.ts';
import { spawnTied } from '../support/processes.ts';
import { isLong } from '../support/rounds.ts';
import { installLibraries, ROOT, run } from '../support/tarballs.ts';
import { until } from '../support/until.ts';
import { KeyValueCluster } from './libraries/key-value-cluster.ts';

const directory = mkdtempSync(join(tmpdir(), 'lockstep-libraries-'));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8');

/** The first block of that language in a library's README. */
const printed = (library: string, language: string): string =>
  readManual(`packages/${library}/README.md`).split(`\`\`\`${language}\n`)[1]!.split('```')[0]!;

/** Compiles under `strict`, and checks the libraries' declarations too. */
async function compile(project: string, ...files: string[]): Promise<void> {
  const nodeTypes = ['--types', 'node', '--typeRoots', join(ROOT, 'node_modules/@types')];
  const options = ['--strict', '--module', 'nodenext', '--target', 'esnext', ...nodeTypes];
  const tsc = join(ROOT, 'node_modules/.bin/tsc');
  await run(project, tsc, ...options, '--rewriteRelativeImportExtensions', ...files);
}

async function compileAndRun(project: string, source: string): Promise<string> {
  writeFileSync(join(project, 'main.ts'), source);
  await compile(project, 'main.ts');
  return run(project, process.execPath, 'main.js');
}

it("the program in @lockstep/raft's README compiles, and prints what the README shows", async () => {
  const project = join(directory, 'raft');
  await installLibraries(project, ['raft']);
  expect(await compileAndRun(project, printed('raft', 'ts'))).toBe(printed('raft', 'text'));
});

it('@lockstep/fencing installs alone, has types, and refuses a stale token', async () => {
  const project = join(directory, 'fencing');
  await installLibraries(project, ['fencing']);
  expect(readdirSync(join(project, 'node_modules/@lockstep'))).toEqual(['fencing']);
  const output = await compileAndRun(
    project,
    `import { FencedResource, FileFenceStore, StaleTokenError } from '@lockstep/fencing';

    const stock = new FencedResource('stock', new FileFenceStore('fences'));
    const written: number = await stock.guard(3, () => 41);
    console.log(written);
    await stock.guard(2, () => console.log('written late')).catch((error) => {
      if (error instanceof StaleTokenError) console.log('refused', error.token, error.highest);
    });
    // @ts-expect-error: a token is not a boolean
    export const wrong = () => stock.guard(true, () => 0);`,
  );
  expect(output).toBe('41\nrefused 2 3\n');
});

it.runIf(isLong)('@lockstep/client installs alone, has types, and takes a lock', async () => {
  const project = join(directory, 'client');
  await installLibraries(project, ['client']);
  expect(readdirSync(join(project, 'node_modules/@lockstep'))).toEqual(['client']);
  const server = await EtcdFixture.open();
  const output = await compileAndRun(
    project,
    `import { connect, type Hold } from '@lockstep/client';

    await using client = await connect({ endpoints: '127.0.0.1:${server.handle.port}' });
    {
      await using hold: Hold = await client.lock('job');
      console.log(hold.token > 0, await client.tryLock('job'));
    }
    const result: string = await client.withLock('job', { wait: 0 }, () => 'free');
    console.log(result);
    // @ts-expect-error: a TTL is a number
    export const wrong = () => client.lock('job', { ttl: '10s' });`,
  ).finally(() => server.close());
  expect(output).toBe('true null\nfree\n');
});

describe.runIf(isLong)('the engine packages, installed together', () => {
  const project = join(directory, 'engine');
  const libraries = readdirSync(join(ROOT, 'packages')).filter((name) => name !== 'fencing');
  beforeAll(() => installLibraries(project, libraries));

  it('import with types, at each entry point', async () => {
    const entryPoints = libraries.flatMap((library) => {
      const installed = join(project, 'node_modules/@lockstep', library);
      const files = readdirSync(installed);
      expect(files, library).toEqual(expect.arrayContaining(['LICENSE', 'README.md']));
      expect(files, library).not.toContain('test');
      const { name, exports } = JSON.parse(readFileSync(join(installed, 'package.json'), 'utf8'));
      return Object.keys(exports).map((path) => name + path.slice(1));
    });
    const lines = entryPoints.map(
      (name) => `if (Object.keys(await import('${name}')).length > 0) console.log('${name}');`,
    );
    // This one has only types.
    const exporting = entryPoints.filter((name) => name !== '@lockstep/admin/api');
    expect(await compileAndRun(project, lines.join('\n'))).toBe(`${exporting.join('\n')}\n`);
  });

  async function runExample(folder: string, ...args: string[]): Promise<string[]> {
    const copy = join(project, basename(folder));
    cpSync(manualPath(`packages/${folder}`), copy, { recursive: true });
    const output = await run(copy, process.execPath, 'main.ts', ...args);
    return output.trim().split('\n');
  }

  it('run the replicated counter', async () => {
    expect(await runExample('raft/examples/counter')).toEqual([
      'add 5 -> 5',
      'add 2 -> 7',
      'the leader has stopped',
      'add 3 -> 10',
    ]);
  });

  it('run the line protocol on three members', async () => {
    const ports = (await freePorts(6)).map(String);
    expect(await runExample('replica/examples/line-protocol', ...ports)).toEqual([
      'n1: ACQUIRE job alice 60000 -> OK 2',
      'n2: ACQUIRE job bob 60000 -> BUSY alice',
      'n1 has stopped',
      'n3: HOLDER job -> HELD alice 2',
      'n3: RELEASE job 2 -> OK',
      'n2: ACQUIRE job bob 60000 -> OK 4',
      'n3: RELEASE job 2 -> LOST',
      'n1 has restarted',
      'n1: HOLDER job -> HELD bob 4',
    ]);
  });
});

describe.runIf(isLong)('@lockstep/node and the packages below it', () => {
  const project = join(directory, 'node');
  beforeAll(() => installLibraries(project, ['node']));

  it("run the program in storage's README, which finds its entry at the next start", async () => {
    expect(await compileAndRun(project, printed('storage', 'ts'))).toBe('clean: 0 entries\n');
    expect(await run(project, process.execPath, 'main.js')).toBe('clean: 1 entries\n');
  });

  it("run the program in transport's README", async () => {
    const [first, second] = await freePorts(2);
    const source = printed('transport', 'ts')
      .replace('7001', `${first}`)
      .replace('7002', `${second}`);
    expect(await compileAndRun(project, source)).toBe('member 2 got hello from member 1\n');
  });

  it("run the README's program as three processes, and one of them again", async () => {
    const ports = await freePorts(3);
    const source = printed('node', 'ts').replace(/:700(\d)/g, (_, id) => `:${ports[id - 1]}`);
    writeFileSync(join(project, 'main.mts'), source);
    await compile(project, 'main.mts');
    const start = async (id: number, ...more: string[]) => {
      const child = spawnTied(process.execPath, ['main.mjs', `${id}`, ...more], { cwd: project });
      onTestFinished(() => void child.kill('SIGKILL'));
      let output = '';
      for (const stream of [child.stdout!, child.stderr!]) {
        stream.on('data', (text) => {
          output += text;
        });
      }
      await until(
        () => output.includes('the total is'),
        60_000,
        () => output,
      );
      return { child, sum: /adding 10 gave (\d+)/.exec(output)?.[1] };
    };
    const members = await Promise.all([1, 2, 3].map((id) => start(id, 'bootstrap')));
    expect(members.map(({ sum }) => sum).sort()).toEqual(['10', '20', '30']);
    members[0]!.child.kill('SIGTERM');
    expect(await once(members[0]!.child, 'exit')).toEqual([0, null]);
    expect((await start(1)).sum).toBe('40');
  });

  describe('the key-value example', () => {
    const copy = join(project, 'key-value');
    beforeAll(async () => {
      cpSync(join(project, 'node_modules/@lockstep/node/examples/key-value'), copy, {
        recursive: true,
      });
      await compile(copy, 'main.ts');
    });

    async function startCluster(): Promise<KeyValueCluster> {
      const cluster = new KeyValueCluster(join(copy, 'main.js'), await freePorts(8));
      await cluster.start(1, 2, 3);
      return cluster;
    }

    it('loses no acknowledged write to kills, and gives a new member a snapshot', async () => {
      const cluster = await startCluster();
      for (const id of [1, 2, 3]) {
        await cluster.write(() => cluster.kill(id));
        await cluster.write();
        await cluster.start(id);
        await cluster.expectAllWrites(id);
      }
      await cluster.write(() => cluster.kill(1, 2, 3));
      await cluster.start(1, 2, 3);

      expect(await cluster.ask(1, 'PUT', '/members/4', cluster.address(4))).toBe('204');
      expect(await cluster.request(1, 'PUT', '/voters/4')).toMatch(/^503/);
      await cluster.start(4);
      await cluster.expectAllWrites(4);
      expect(cluster.output[4]).toContain('installed a snapshot');
      expect(await cluster.ask(2, 'PUT', '/voters/4')).toBe('204');
      expect(await cluster.ask(2, 'DELETE', '/members/1')).toBe('204');
      await cluster.write();
      // Members 3 and 4 are a majority only if both changes survive a restart.
      for (const id of [3, 4]) await cluster.ask(id, 'GET', '/keys/0');
      await cluster.kill(1, 2, 3, 4);
      await cluster.start(3, 4);
      await cluster.write();
      await cluster.expectAllWrites(4);
      await cluster.kill(3);
      expect(await cluster.request(4, 'GET', '/keys/0')).toMatch(/^503/);
    });

    it("finishes a snapshot's interrupted installation, and refuses bad input and damage", async () => {
      const cluster = await startCluster();
      const file = (id: number, name: string) => join(cluster.directory, `member-${id}`, name);
      await cluster.write(() => cluster.kill(3));
      for (let round = 0; round < 8; round++) await cluster.write();
      writeFileSync(file(3, 'snapshot'), readFileSync(file(1, 'snapshot')));
      await cluster.start(3);
      await cluster.expectAllWrites(3);

      expect(await cluster.ask(1, 'PUT', '/members/2', cluster.address(4))).toMatch(/^409 id 2/);
      expect(await cluster.ask(1, 'PUT', '/members/0', cluster.address(4))).toMatch(/^400/);
      expect(await cluster.ask(1, 'POST', '/raft', 'no route')).toMatch(/^400/);
      expect(await cluster.ask(1, 'PUT', '/keys/a', 'x'.repeat(2 ** 20 + 1))).toMatch(/^413/);
      expect(await cluster.ask(1, 'PUT', '/keys/a', 'grün')).toBe('204');
      expect(await cluster.ask(2, 'GET', '/keys/a')).toBe('200 grün');
      expect(await cluster.ask(2, 'DELETE', '/keys/a')).toBe('204');
      expect(await cluster.ask(3, 'GET', '/keys/a')).toBe('404 no such key');

      await cluster.kill(1, 2, 3);
      writeFileSync(file(1, 'snapshot'), 'overwritten');
      rmSync(file(2, 'wal'), { recursive: true });
      rmSync(file(3, 'snapshot'));
      for (const id of [1, 2, 3]) await expect(cluster.start(id)).rejects.toThrow('is damaged');
    });
  });
});

describe.runIf(isLong)('the Redis adapter and the packages below it', () => {
  const project = join(directory, 'own-engine');
  const { ioredis } = JSON.parse(read('test/package.json')).devDependencies;
  beforeAll(() => installLibraries(project, ['adapter-redis'], [`ioredis@${ioredis}`]));

  describe("an engine in the user's folder", () => {
    beforeAll(async () => {
      const source = read('packages/replica/test/fixed-leader.ts').replace(
        '../src/index.ts',
        '@lockstep/replica',
      );
      const engine = `${source}
        export const createEngine = (config: RaftConfig) => new FixedLeader(config);`;
      const contract = printed('replica', 'ts');
      const files = {
        'engine.ts': engine,
        'contract.ts': contract,
        // It commits what any one member has.
        'broken.ts': engine.replace('matches.length >> 1', '0'),
        'broken-contract.ts': contract.replace('./engine.js', './broken.js'),
        'redis-lock.ts': read('test/system/libraries/redis-lock.ts').replace(
          /[^']*fixed-leader\.ts/,
          './engine.js',
        ),
      };
      for (const [name, text] of Object.entries(files)) writeFileSync(join(project, name), text);
      await compile(project, ...Object.keys(files));
    });
    const runTests = (file: string) => run(project, process.execPath, '--test-reporter=tap', file);

    it("passes the exported contract under Node's test runner", async () => {
      expect(await runTests('contract.js')).toMatch(/# pass [1-9]\d*\n# fail 0/);
    });

    it('fails it when broken', async () => {
      await expect(runTests('broken-contract.js')).rejects.toThrow('not on a majority of disks');
    });

    it('grants a fenced lock to a Redis client, on three members', async () => {
      const ports = (await freePorts(6)).map(String);
      const seen = JSON.parse(await run(project, process.execPath, 'redis-lock.js', ...ports));
      expect(seen).toMatchObject({ whileHeld: null, current: 'OK', result: 'by bob' });
      expect(seen.second).toBeGreaterThan(seen.first);
      expect(seen.stale).toMatch(/^FENCED/);
      expect(seen.commits.map((commit: number) => commit > 4)).toEqual([true, true, true]);
    });
  });
});
