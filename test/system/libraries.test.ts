import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { EtcdFixture } from '../../packages/adapter-etcd/test/etcd-fixture.ts';
import { freePorts } from '../support/ports.ts';
import { isLong } from '../support/rounds.ts';
import { installLibraries, ROOT, run } from '../support/tarballs.ts';

const directory = mkdtempSync(join(tmpdir(), 'lockstep-libraries-'));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

/** Compiles main.ts, checking the libraries' declarations too, and runs it. */
async function compileAndRun(project: string, source: string): Promise<string> {
  writeFileSync(join(project, 'main.ts'), source);
  const nodeTypes = ['--types', 'node', '--typeRoots', join(ROOT, 'node_modules/@types')];
  const options = ['--strict', '--module', 'nodenext', '--target', 'es2023', ...nodeTypes];
  await run(project, join(ROOT, 'node_modules/.bin/tsc'), ...options, 'main.ts');
  return run(project, process.execPath, 'main.js');
}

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
    expect(await compileAndRun(project, lines.join('\n'))).toBe(`${entryPoints.join('\n')}\n`);
  });

  async function runExample(folder: string, ...args: string[]): Promise<string[]> {
    const copy = join(project, basename(folder));
    cpSync(join(ROOT, 'packages', folder), copy, { recursive: true });
    const output = await run(copy, join(ROOT, 'node_modules/.bin/tsx'), 'main.ts', ...args);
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
