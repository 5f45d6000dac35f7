// @module-tag release

// Without a flag, `lockstep lock` and `lockstep elect` exclude each client library.
import { once } from 'node:events';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { Cluster, MAIN } from '../../support/cluster.ts';
import { spawnTied } from '../../support/processes.ts';
import { LANGUAGES, Program } from './programs.ts';

let cluster: Cluster;
let ports: Cluster['members'][number]['ports'];

beforeAll(async () => {
  cluster = await Cluster.start(1);
  ({ ports } = await cluster.leader());
});
afterAll(() => cluster?.stop());

async function waiters(protocol: string, name: string) {
  const query = new URLSearchParams({ protocol, name });
  const response = await fetch(`http://127.0.0.1:${ports.admin}/api/lock?${query}`);
  return ((await response.json()) as { waiters: number }).waiters;
}

describe.runIf(process.platform === 'linux').each(LANGUAGES)('$language', (library) => {
  let program: Program;
  beforeAll(() => {
    program = new Program(library.command);
  });
  afterAll(async () => {
    await program.cleanUp();
    await program.stop();
  });

  it.each([
    ['lock', 'lock'],
    ['elect', 'lead'],
  ] as const)('takes turns with `lockstep %s`, under rising tokens', async (verb, call) => {
    const name = `${verb} beside ${library.language}`;
    const client = await program.connect(name, { endpoints: `127.0.0.1:${ports.etcd}` });
    const before = client[call]();
    const first = await before.holds();

    const job = ['sh', '-c', 'echo $LOCKSTEP_TOKEN; cat'];
    const command = spawnTied(process.execPath, [MAIN, verb, '--ttl', '2m', name, ...job], {
      env: { PATH: process.env.PATH, LOCKSTEP_REDIS: `127.0.0.1:${ports.redis}` },
    });
    onTestFinished(() => void command.kill('SIGKILL'));
    let printed = '';
    command.stdout!.on('data', (chunk) => (printed += chunk));
    await expect.poll(() => waiters('redis', name)).toBe(1);
    expect(printed).toBe('');
    await before.endsWith('ok');
    await expect.poll(() => Number(printed)).toBeGreaterThan(first);

    const after = client[call]();
    await expect.poll(() => waiters('etcd', name)).toBe(1);
    expect((await after.seen()).tokens).toEqual([]);
    command.stdin!.end();
    expect(await once(command, 'exit')).toEqual([0, null]);
    expect(await after.holds()).toBeGreaterThan(Number(printed));
  });
});
