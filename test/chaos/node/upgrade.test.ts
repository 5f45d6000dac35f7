// @module-tag release

// @lockstep/node beside its release 0.10.0.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { Cluster, errorOf } from '../../../packages/node/test/cluster.ts';
import { previousBuild, RELEASES } from '../../support/previous-build.ts';

const { main } = previousBuild(RELEASES.find(({ version }) => version === '0.10.0'));

describe.runIf(main)('@lockstep/node and its release 0.10.0', { timeout: 120_000 }, () => {
  const library = () => join(main!, '../../../../packages/node/dist/index.js');

  it('upgrades one member at a time, and rolls back', async () => {
    const { openNode: openOld } = await import(library());
    const cluster = await Cluster.plan(3, { snapshotBytes: 200 });
    const { nodes, ids } = cluster;
    await Promise.all(ids.map((id) => cluster.open(id, {}, openOld)));
    const commands: string[] = [];
    const write = async (id: number) => {
      commands.push(`${commands.length}`.padEnd(100));
      expect(await nodes[id].propose(commands.at(-1)!)).toBe(commands.length);
    };
    for (const open of [undefined, openOld]) {
      for (const id of ids) {
        for (const one of ids) await write(one);
        await nodes[id].close();
        for (let i = 0; i < 8; i++) await write((id % 3) + 1);
        await cluster.open(id, {}, open);
        expect(await cluster.read(id)).toEqual(commands);
        await nodes[id].transferLeadership(id);
      }
    }
    for (const id of ids) expect(await cluster.read(id)).toEqual(commands);
    expect(cluster.errors).toEqual({});
    expect(cluster.said.join('\n')).not.toMatch(/bad data|differs/);
  });

  it('keeps its process out of a directory, and is kept out by it', async () => {
    const cluster = await Cluster.start(1);
    const openOld = () => {
      const program = `const { openNode } = await import(process.argv[1]);
        const machine = { apply() {}, snapshot: () => '', restore() {} };
        openNode({ ...JSON.parse(process.argv[2]), ...machine })
          .then(() => console.log('opened'), (error) => console.log(error.message));`;
      const options = JSON.stringify(cluster.optionsOf(1));
      const child = spawn(process.execPath, [
        '--input-type=module',
        '-e',
        program,
        library(),
        options,
      ]);
      onTestFinished(() => void child.kill('SIGKILL'));
      return once(child.stdout, 'data').then(String);
    };
    expect((await errorOf(cluster.open(1))).message).toContain('in use by another process');
    expect(await openOld()).toContain('in use by another process');
    await cluster.nodes[1].close();
    expect(await openOld()).toBe('opened\n');
    expect((await errorOf(cluster.open(1))).message).toContain('in use by another process');
  });
});
