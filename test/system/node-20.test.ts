import { execFileSync, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { describe, expect, it, onTestFinished } from 'vitest';
import { operatorAt } from '../support/bridge-operator.ts';
import { Cluster, MAIN } from '../support/cluster.ts';
import { memberEnvironment } from '../support/processes.ts';

const isAffected = process.versions.v8.startsWith('11.');
const built = (path: string) => JSON.stringify(new URL(`../../${path}`, import.meta.url).href);

/** V8's tag for code caches covers its flags, so it stays the same if the flag was already set. */
function hasFlagAfter(code: string): boolean {
  const program = `
    const v8 = require('node:v8');
    process.on('exit', () => {
      const before = v8.cachedDataVersionTag();
      v8.setFlagsFromString('--no-turbo-move-optimization');
      console.log(before === v8.cachedDataVersionTag());
    });
    ${code}`;
  const output = execFileSync(process.execPath, ['-e', program, '--', '--version']);
  return JSON.parse(output.toString().trim().split('\n').at(-1)!);
}

describe("the optimizer's faulty pass", () => {
  const ports = built('packages/replica/dist/node/ports.js');

  it('is on by default', () => expect(hasFlagAfter('')).toBe(false));

  it.each([
    ['the command', `import(${built('apps/lockstep/dist/main.js')})`],
    ['a program that embeds a member', `import(${ports})`],
    ['a worker thread', `new (require('node:worker_threads').Worker)(new URL(${ports}))`],
  ])('is turned off by %s, only on V8 11', (_, code) => {
    expect(hasFlagAfter(code)).toBe(isAffected);
  });
});

// V8 11 can abort the process if a thread is ended while it starts such a module.
it.each(['apps/lockstep/dist/client/stall-thread.js', 'packages/adapter-etcd/worker/bcrypt.js'])(
  'the thread %s has no top-level await, so `require` loads it',
  async (path) => {
    const code = `
      require(require('node:url').fileURLToPath(${built(path)}));
      require('node:worker_threads').parentPort.postMessage('loaded');`;
    const workerData = { limitMs: 86_400_000, steps: new Int32Array(1) };
    const thread = new Worker(code, { eval: true, workerData, execArgv: [] });
    onTestFinished(() => void thread.terminate());
    expect(await once(thread, 'message')).toEqual(['loaded']);
  },
);

it('a member warns once of Node.js 20, and doctor has a note', async () => {
  const cluster = await Cluster.start(1);
  onTestFinished(() => cluster.stop());
  const [member] = cluster.members;
  const { stdout } = await operatorAt(member).lockstep('doctor', '--json');
  expect(JSON.parse(stdout).notes).toHaveLength(Number(isAffected));
  expect(member.output.match(/warn.*runs on Node\.js/g) ?? []).toHaveLength(Number(isAffected));
});

it.each([
  ['an open', '127.0.0.1:2379', isAffected],
  ['a closed', 'none', false],
])('grpc-js for %s etcd port is refused only where it can crash', (_, address, isRefused) => {
  const words = [MAIN, 'config', '--etcd-grpc', 'grpc-js', '--listen-etcd', address];
  const { status, stderr } = spawnSync(process.execPath, words, {
    encoding: 'utf8',
    env: memberEnvironment(),
  });
  expect(/--etcd-grpc.*Node\.js 22 or later/.test(stderr)).toBe(isRefused);
  expect(status).toBe(isRefused ? 2 : 0);
});
