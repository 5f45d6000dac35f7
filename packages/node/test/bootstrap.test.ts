// @module-tag change

import { describe, expect, it } from 'vitest';
import { Cluster, errorOf, eventually } from './cluster.ts';

/** A call waits through many elections. */
const HASTY = { electionMs: 50, timeoutMs: 1000 };

describe('a new cluster', { timeout: 120_000 }, () => {
  it('is not formed by a majority that has lost its directories, even on request', async () => {
    const cluster = await Cluster.start(3);
    const { nodes, ids } = cluster;
    for (const id of ids) await nodes[id].propose(`${id}`);
    await cluster.read(3);
    for (const id of ids) await nodes[id].close();
    for (const id of [1, 2]) await cluster.open(id, { ...HASTY, directory: cluster.path(id + 10) });
    const calls = [nodes[1].read(), nodes[2].propose('lost')];
    for (const error of await Promise.all(calls.map(errorOf))) {
      expect(error).toMatchObject({ code: 'TIMEOUT', outcome: 'failed' });
      expect(error.message).toContain('has an empty directory');
    }
    expect((await errorOf(nodes[1].bootstrap())).code).toBe('TIMEOUT');

    await cluster.open(3);
    for (const id of [1, 2]) {
      await eventually(() => cluster.errors[id]?.code).toBe('WRONG_DIRECTORY');
    }
    await cluster.open(1);
    expect(await cluster.read(1)).toEqual(['1', '2', '3']);
  });

  it.each([1, 3])('is not formed by all %i members without a request', async (size) => {
    const cluster = await Cluster.plan(size, HASTY);
    await Promise.all(cluster.ids.map((id) => cluster.open(id)));
    expect((await errorOf(cluster.nodes[1].read())).message).toContain('call bootstrap');
  });

  it('is formed if all members ask, and refuses the request at a later start', async () => {
    const cluster = await Cluster.plan(3);
    await Promise.all(cluster.ids.map(async (id) => (await cluster.open(id)).bootstrap()));
    await cluster.nodes[1].close();
    await cluster.open(1);
    await cluster.open(4);
    for (const id of [1, 4])
      expect((await errorOf(cluster.nodes[id].bootstrap())).code).toBe('REFUSED');
    expect(await cluster.nodes[1].propose('first')).toBe(1);
  });
});
