// @module-tag change

import { cpSync, existsSync, readdirSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { recoverCluster } from '../src/index.ts';
import { Cluster, errorOf, eventually } from './cluster.ts';

const filter = (source: string) => !source.includes('spare');

describe('a recovery', { timeout: 120_000 }, () => {
  it("makes a survivor's directory a new cluster, which old members cannot join", async () => {
    const cluster = await Cluster.start(3);
    const { nodes } = cluster;
    await nodes[3].propose('in the snapshot');
    await nodes[3].takeSnapshot();
    await nodes[3].propose('in the log');
    for (const id of cluster.ids) await nodes[id].close();
    const recovered = await recoverCluster(cluster.optionsOf(3), cluster.address(3));
    expect((await errorOf(cluster.open(3))).message).toContain(recovered.cluster);

    await cluster.open(3, recovered);
    await cluster.open(1);
    await eventually(() => cluster.said.join('\n')).toMatch(/^1: .*check peers and cluster$/m);
    await nodes[1].close();
    expect((await errorOf(cluster.open(2, recovered))).code).toBe('WRONG_DIRECTORY');

    await nodes[3].propose('new');
    await cluster.open(4, recovered);
    await nodes[3].addMember(4, cluster.address(4));
    await nodes[3].promoteMember(4);
    expect(await cluster.read(4)).toEqual(['in the snapshot', 'in the log', 'new']);
    expect(nodes[4].status().members.map(({ id }) => id)).toEqual([3, 4]);
    expect(cluster.errors).toEqual({});
  });

  it('keeps entries that the survivor did not know to be committed, also from disk', async () => {
    const cluster = await Cluster.start(2, { snapshotBytes: 2 ** 30 });
    const { nodes } = cluster;
    await nodes[1].transferLeadership(1);
    // More than the log keeps in memory.
    for (let i = 0; i < 5; i++) await nodes[1].propose(new Uint8Array(2 ** 22));
    // Member 2 stops at once. Member 1 must still lead when it takes the command.
    void nodes[2].close();
    const open = errorOf(nodes[1].propose('open'));
    await new Promise(setImmediate);
    await nodes[1].close();
    expect((await open).outcome).toBe('unknown');
    await cluster.open(1, await recoverCluster(cluster.optionsOf(1), cluster.address(1)));
    expect((await cluster.read(1)).slice(5)).toEqual(['open']);
  });

  it('leaves the old or the new cluster after a crash at any step', async () => {
    const cluster = await Cluster.start(1);
    await cluster.nodes[1].propose('kept');
    await cluster.nodes[1].close();
    const copy = (from: string, to: string) => cpSync(from, to, { recursive: true, filter });
    const [old, next] = [8, 9];
    copy(cluster.path(1), cluster.path(old));
    const recovered = await recoverCluster(cluster.optionsOf(1), cluster.address(1));
    renameSync(cluster.path(1), cluster.path(next));
    const identity = readFileSync(cluster.path(next, 'identity.json'), 'utf8');
    const stage = `recovered-${JSON.parse(identity.split('\n')[0]).cluster}`;
    const steps = [
      () => copy(cluster.path(next), cluster.path(1, stage)),
      () => copy(cluster.path(next, 'identity.json'), cluster.path(1, 'identity.json')),
      () => rmSync(cluster.path(1, 'wal'), { recursive: true }),
      () => renameSync(cluster.path(1, `${stage}/wal`), cluster.path(1, 'wal')),
    ];
    for (let count = 1; count <= steps.length; count++) {
      copy(cluster.path(old), cluster.path(1));
      for (const step of steps.slice(0, count)) step();
      await cluster.open(1, count === 1 ? {} : recovered);
      expect(await cluster.read(1)).toEqual(['kept']);
      expect(readdirSync(cluster.path(1))).not.toContain(stage);
      await cluster.nodes[1].close();
      rmSync(cluster.path(1), { recursive: true });
    }
  });

  it('refuses a running member and an empty directory, and changes nothing if it fails', async () => {
    const cluster = await Cluster.start(1);
    const refusal = async (id: number, options = {}, address = cluster.address(id)) =>
      (await errorOf(recoverCluster(cluster.optionsOf(id, options), address))).message;
    await cluster.nodes[1].propose('kept');
    expect(await refusal(1)).toContain('in use by another process');
    expect(await refusal(2)).toContain('has no data');
    expect(existsSync(cluster.path(2))).toBe(false);
    await (await cluster.open(2)).close();
    expect(await refusal(2)).toContain('has no data');
    await cluster.nodes[1].close();
    expect(await refusal(1, {}, 'nowhere')).toContain('must be HOST:PORT');
    expect(await refusal(1, { snapshot: () => JSON.parse('{') })).toContain('snapshot failed');
    await cluster.open(1);
    expect(await cluster.read(1)).toEqual(['kept']);
  });
});
