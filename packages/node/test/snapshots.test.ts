// @module-tag release

import { describe, expect, it } from 'vitest';
import { checkRoundTrip, type StateMachine } from '../src/index.ts';
import { Cluster, errorOf, eventually } from './cluster.ts';

describe('snapshots', { timeout: 120_000 }, () => {
  it('are taken on demand, and used at the next start', async () => {
    const cluster = await Cluster.start(1);
    await cluster.nodes[1].propose('saved');
    await cluster.nodes[1].takeSnapshot();
    await cluster.nodes[1].close();
    await cluster.open(1, { apply: () => expect.unreachable('a command was replayed') });
    expect(await cluster.read(1)).toEqual(['saved']);

    let isBroken = false;
    const { nodes } = await Cluster.start(1, { snapshot: () => (isBroken ? JSON.parse('{') : '') });
    isBroken = true;
    expect((await errorOf(nodes[1].takeSnapshot())).code).toBe('STATE_MACHINE');
  });

  /** Member 2 joins, and its first `restore` lasts for this many times `snapshotBytes` of log. */
  async function restoreDuring(intervals: number) {
    const counter = { snapshotBytes: 10_000, apply: () => 0, snapshot: () => '' };
    const cluster = await Cluster.start(1, counter);
    const write = async (count: number) => {
      for (let i = 0; i < count; i++) await cluster.nodes[1].propose(new Uint8Array(10_000));
    };
    await write(20);
    await cluster.nodes[1].addMember(2, cluster.address(2));
    let restores = 0;
    await cluster.open(2, {
      async restore(chunks) {
        for await (const _ of chunks);
        if (++restores === 1) await write(intervals);
      },
    });
    await eventually(() => cluster.said.join()).toContain('2: installed a snapshot');
    await cluster.read(2);
    return { restores, said: cluster.said.join() };
  }

  it('are restored once, although the log grows meanwhile', async () => {
    expect((await restoreDuring(40)).restores).toBe(1);
  });

  it('keep the log only within a bound, and then name the option', async () => {
    const { restores, said } = await restoreDuring(120);
    expect(restores).toBe(2);
    expect(said).toMatch(/1: member 2 has not caught up within 640000 bytes.*raise snapshotBytes/);
  });
});

describe('checkRoundTrip', () => {
  type State = { names: Set<string>; count: number };
  const create = (faults: (state: State) => Partial<StateMachine<unknown>> = () => ({})) => {
    const state: State = { names: new Set(), count: 0 };
    return {
      apply: (name: Buffer) => [state.names.add(`${name}`), ++state.count],
      snapshot: () => [`${state.count}`, ...state.names],
      async restore(chunks: AsyncIterable<Buffer>) {
        const [count, ...names] = await all(chunks);
        Object.assign(state, { names: new Set(names), count: Number(count) });
      },
      ...faults(state),
    };
  };
  async function all(chunks: AsyncIterable<Buffer>): Promise<string[]> {
    const texts: string[] = [];
    for await (const chunk of chunks) texts.push(`${chunk}`);
    return texts;
  }

  it.each([1, 3, 101])('accepts a right state machine with %i commands', async (length) => {
    const commands = Array.from({ length }, (_, i) => `${i % 7}`);
    await expect(checkRoundTrip(create, commands)).resolves.toBeUndefined();
  });

  it.each<[string, Parameters<typeof create>[0], string]>([
    [
      'a field that both functions forget',
      (state) => ({
        snapshot: () => [...state.names],
        restore: async (chunks) => void Object.assign(state, { names: new Set(await all(chunks)) }),
      }),
      'commands[0] gives',
    ],
    [
      'a restore that keeps the old state',
      (state) => ({
        async restore(chunks) {
          const [count, ...names] = await all(chunks);
          state.count = Number(count);
          for (const name of names) state.names.add(name);
        },
      }),
      'in a used state, the state after 0 commands differs',
    ],
    ['a restore that does not wait', () => ({ restore() {} }), 'before it had read all chunks'],
    ['a random result', () => ({ apply: Math.random }), 'apply be deterministic'],
    ['an async snapshot', () => ({ snapshot: (async () => '') as never }), 'returned a promise'],
  ])('finds %s', async (_, faults, message) => {
    const error = await errorOf(checkRoundTrip(() => create(faults), ['a', 'b', 'c']));
    expect([error.code, error.message]).toEqual([
      'STATE_MACHINE',
      expect.stringContaining(message),
    ]);
  });

  it('refuses a shared state, and a check without commands', async () => {
    const shared = create();
    expect((await errorOf(checkRoundTrip(() => shared, ['a']))).message).toContain('a new state');
    expect((await errorOf(checkRoundTrip(create, []))).code).toBe('INVALID_ARGUMENT');
  });
});
