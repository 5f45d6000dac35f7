// @module-tag change

import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { deserialize, serialize } from 'node:v8';
import { describe, expect, it } from 'vitest';
import { checkRoundTrip } from '../src/index.ts';
import { Cluster, errorOf, eventually, type Options } from './cluster.ts';

/** Adds each payment, less a fee. */
function account(fee: () => number): Options {
  let total = 0;
  return {
    apply: (command) => (total += Number(command) - fee()),
    snapshot: () => String(total),
    async restore(chunks) {
      for await (const chunk of chunks) total = Number(chunk);
    },
  };
}

async function paid(size: number, optionsOf = (_id: number) => account(() => 1)) {
  const cluster = await Cluster.plan(size);
  await Promise.all(cluster.ids.map((id) => cluster.open(id, optionsOf(id))));
  await cluster.nodes[1].bootstrap();
  await cluster.nodes[1].propose('10');
  for (const id of cluster.ids) await cluster.read(id);
  const restart = async (id: number, options: Options) => {
    await cluster.nodes[id].close();
    return cluster.open(id, options);
  };
  return { cluster, restart };
}

describe('members whose states differ', { timeout: 120_000 }, () => {
  it.each([
    [3, 'member 2 and member 3'],
    [2, 'member 2'],
  ])('one of %i stops before it answers, if it restarts with another fee', async (size, others) => {
    const { cluster, restart } = await paid(size);
    const changed = await restart(1, { ...account(() => 2), snapshotBytes: 1 });
    for (const error of await Promise.all([changed.read(), changed.propose('10')].map(errorOf))) {
      expect(error).toMatchObject({ code: 'DIVERGED', outcome: 'failed' });
      expect(error.message).toContain(`member 1 differs from that of ${others}. Either apply`);
    }
    await eventually(() => cluster.errors[1]?.code).toBe('DIVERGED');
    // The wrong state has not reached its directory.
    const corrected = await restart(
      1,
      account(() => 1),
    );
    expect(await corrected.propose('10')).toBe(18);
    expect(Object.keys(cluster.errors)).toEqual(['1']);
  });

  it('the odd one stops after a snapshot, even if it leads', async () => {
    const fees = [0, 1, 1, 1];
    const { cluster } = await paid(3, (id) => account(() => fees[id]));
    await cluster.nodes[1].transferLeadership(1);
    fees[1] = 2;
    await cluster.nodes[2].propose('10');
    await cluster.nodes[1].takeSnapshot();
    await eventually(() => cluster.errors[1]?.code).toBe('DIVERGED');
    expect(await cluster.nodes[2].propose('10')).toBe(27);
    expect(Object.keys(cluster.errors)).toEqual(['1']);
  });

  it('a new member stops if its restore loses something', async () => {
    const cluster = await Cluster.start(1);
    for (const command of ['a', 'b']) {
      await cluster.nodes[1].propose(command);
      await cluster.nodes[1].takeSnapshot();
    }
    await cluster.nodes[1].addMember(2, cluster.address(2));
    const forgetful = await cluster.open(2, {
      async restore(chunks) {
        for await (const _ of chunks);
      },
    });
    expect((await errorOf(forgetful.read())).code).toBe('DIVERGED');
  });

  it('digest is compared instead of the snapshot, and is added one member at a time', async () => {
    const { cluster, restart } = await paid(3);
    const dated = (fee: number): Options => {
      const machine = account(() => fee);
      const digest = machine.snapshot as () => string;
      return { ...machine, digest, snapshot: () => `${digest()} ${performance.now()}` };
    };
    for (const id of cluster.ids) await (await restart(id, dated(1))).read();
    expect(cluster.errors).toEqual({});
    expect((await errorOf((await restart(1, dated(2))).read())).code).toBe('DIVERGED');
  });
});

describe('members whose states are equal', { timeout: 120_000 }, () => {
  it('run on if a byte stream has joined their chunks differently', async () => {
    const streamed = (highWaterMark: number): Options => ({
      ...account(() => 1),
      snapshot: () => Readable.from([...'a constant'], { objectMode: false, highWaterMark }),
    });
    const { cluster, restart } = await paid(3, () => streamed(1));
    expect(await (await restart(1, streamed(64))).propose('10')).toBe(18);
    expect(cluster.errors).toEqual({});
  });

  it('run on with v8.serialize, which encodes a restored array differently', async () => {
    const serialized = () => {
      let payments: string[] = [];
      return {
        apply: (command: Buffer) => payments.push(String(command)),
        snapshot: () => serialize(payments),
        async restore(chunks: AsyncIterable<Buffer>) {
          payments = deserialize(await buffer(chunks));
        },
      };
    };
    const { cluster, restart } = await paid(3, serialized);
    await cluster.nodes[1].takeSnapshot();
    expect(await (await restart(1, serialized())).propose('10')).toBe(2);
    expect(cluster.errors).toEqual({});
    expect(cluster.said.filter((text) => /^2: .*v8.serialize.*digest/.test(text))).toHaveLength(1);
    expect((await errorOf(checkRoundTrip(serialized, ['10']))).message).toContain('pass digest');
  });
});
