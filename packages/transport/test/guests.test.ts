import { describe, expect, it } from 'vitest';
import { closedAddress } from '../../../test/support/ports.ts';
import type { Mesh, MeshOptions } from '../src/index.ts';
import { startMesh } from './meshes.ts';

const CLOSED = await closedAddress();

/** A started member of one cluster; `logs` are the lines it said. */
async function start(member: number, options: Partial<MeshOptions> = {}) {
  const logs: string[] = [];
  const log = (text: string) => void logs.push(text);
  return { logs, ...(await startMesh(member, { log, dialPatienceMs: 50, ...options })) };
}

const at = (id: number, { mesh }: { mesh: Mesh }) => [{ id, address: mesh.address }];

describe('a member that is not known here', () => {
  it('links itself when it may have joined meanwhile, and both can speak', async () => {
    const one = await start(1, { verify: () => undefined });
    const four = await start(4);
    four.mesh.setPeers(at(1, one));
    await expect.poll(() => [one.told, four.told]).toEqual([['up 4/1'], ['up 1/1']]);
    expect(one.mesh.send(4, Buffer.from('a vote'))).toBe(true);
    await expect.poll(() => four.frames).toEqual(['1 control a vote']);
    await expect.poll(() => one.mesh.send(4, Buffer.from('a chunk'), 'bulk')).toBe(true);
    await expect.poll(() => four.frames).toContain('1 bulk a chunk');
  });

  it('keeps its link when it is known at last', async () => {
    const one = await start(1, { verify: () => undefined });
    const four = await start(4);
    four.mesh.setPeers(at(1, one));
    await expect.poll(() => one.told).toEqual(['up 4/1']);
    one.mesh.setPeers(at(4, four));
    await expect.poll(() => one.mesh.send(4, Buffer.from('x'), 'bulk')).toBe(true);
    one.mesh.setPeers(at(4, four));
    expect([one.told, four.told]).toEqual([['up 4/1'], ['up 1/1']]);
    // The side with the smaller id answers the loss, as for every peer.
    four.mesh.reset(four.links[0]!, 'a frame is malformed');
    await expect.poll(() => one.told).toEqual(['up 4/1', 'down 4/1', 'up 4/1']);
  });

  it('loses its link when it turns out to be removed', async () => {
    let isRemoved = false;
    const one = await start(1, {
      verify: (_, isPeer) => (!isPeer && isRemoved ? 'member 4 was removed' : undefined),
    });
    const four = await start(4);
    four.mesh.setPeers(at(1, one));
    await expect.poll(() => one.told).toEqual(['up 4/1']);
    one.mesh.setPeers([]);
    expect(one.told).toEqual(['up 4/1']);
    isRemoved = true;
    one.mesh.setPeers([]);
    expect(one.told).toEqual(['up 4/1', 'down 4/1']);
    await expect
      .poll(() => four.logs.join())
      .toContain('no peer connection with member 1: member 4 was removed');
    expect(one.told.length).toBe(2);
  });

  it('is one of sixteen at most', async () => {
    const one = await start(1, { verify: () => undefined });
    for (let id = 2; id < 18; id++) (await start(id)).mesh.setPeers(at(1, one));
    await expect.poll(() => one.told.length).toBe(16);
    const late = await start(18);
    late.mesh.setPeers(at(1, one));
    await expect.poll(() => late.logs.join()).toContain('too many unknown members');
    expect(one.told.length).toBe(16);
  });
});

describe('of two members that know each other', () => {
  it('the larger id dials when the smaller cannot reach it', async () => {
    const one = await start(1);
    const two = await start(2);
    two.mesh.setPeers(at(1, one));
    await expect.poll(() => two.logs.join()).toContain('member 2 is not known here');
    one.mesh.setPeers([{ id: 2, address: CLOSED }]);
    await expect.poll(() => [one.told, two.told]).toEqual([['up 2/1'], ['up 1/1']]);
  });

  it('a member that starts connects at once, also to a smaller id', async () => {
    const one = await start(1);
    one.mesh.setPeers([{ id: 2, address: CLOSED }]);
    const two = await start(2, { dialPatienceMs: 3_600_000 });
    two.mesh.setPeers(at(1, one));
    await expect.poll(() => [one.told, two.told]).toEqual([['up 2/1'], ['up 1/1']]);
  });

  it('one link stays when a restarted member and its peer dial at once', async () => {
    const one = await start(1);
    for (let incarnation = 1; incarnation <= 10; incarnation++) {
      const two = await start(2, { incarnation });
      two.mesh.setPeers(at(1, one));
      one.mesh.setPeers(at(2, two));
      await expect
        .poll(() => {
          one.mesh.send(2, Buffer.from('ping'));
          return two.frames.length;
        })
        .toBeGreaterThan(0);
      expect(two.told).toEqual(['up 1/1']);
      await two.close();
    }
  });

  it('one link stays, without a change, when both dial again and again', async () => {
    const one = await start(1, { dialPatienceMs: 0 });
    const two = await start(2, { dialPatienceMs: 0 });
    two.mesh.setPeers(at(1, one));
    one.mesh.setPeers(at(2, two));
    for (let round = 0; round < 20; round++) {
      await expect.poll(() => one.mesh.send(2, Buffer.from(`${round}`))).toBe(true);
      await expect.poll(() => two.frames.at(-1)).toBe(`1 control ${round}`);
      await expect.poll(() => two.mesh.send(1, Buffer.from(`${round}`), 'bulk')).toBe(true);
      await expect.poll(() => one.frames.at(-1)).toBe(`2 bulk ${round}`);
      expect(one.told.length).toBe(2 * round + 1);
      expect(two.told.length).toBe(2 * round + 1);
      const [side, other] = round % 2 === 0 ? [one, two] : [two, one];
      side.mesh.setPeers([]);
      side.mesh.setPeers(at(side === one ? 2 : 1, other));
      for (const each of [one, two]) {
        await expect.poll(() => each.told.length).toBeGreaterThan(2 * round + 2);
      }
    }
  });
});
