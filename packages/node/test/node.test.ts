// @module-tag release

import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { describe, expect, it, onTestFinished } from 'vitest';
import { TestAuthority } from '../../../test/support/certificates.ts';
import { Cluster, errorOf, eventually } from './cluster.ts';

const numbered = (prefix: string, count: number) =>
  Array.from({ length: count }, (_, i) => `${prefix}${i}`);

describe('a node', { timeout: 120_000 }, () => {
  it('applies commands from all members once and in order, through changes of leader', async () => {
    const cluster = await Cluster.start(3);
    const { nodes, ids } = cluster;
    const leaders: unknown[] = [];
    nodes[1].on('leader', (leader) => leaders.push(leader));
    const results = new Map<string, Promise<number>>();
    for (const leader of [1, 2, 3, 1, 2]) {
      const transfer = nodes[3].transferLeadership(leader);
      for (let round = 0; round < 30; round++) {
        for (const id of ids) {
          const command = `${id} ${results.size}`;
          results.set(command, nodes[id].propose(command));
        }
        await new Promise(setImmediate);
      }
      await transfer;
    }
    await Promise.all(results.values());
    const list = await cluster.read(1);
    for (const [command, result] of results) expect(list[(await result) - 1]).toBe(command);
    for (const id of ids) {
      const own = (command: string) => command.startsWith(`${id} `);
      expect(list.filter(own)).toEqual([...results.keys()].filter(own));
      expect(await cluster.read(id)).toEqual(list);
    }
    expect(leaders).toEqual(expect.arrayContaining([1, 2, 3]));
  });

  it('says whether a command may have been applied, and serves no read without a majority', async () => {
    const cluster = await Cluster.start(2);
    const { nodes } = cluster;
    await nodes[1].propose('first');
    await nodes[1].close();
    const alone = await cluster.open(1, { timeoutMs: 100 });
    await nodes[2].close();
    await eventually(() => alone.leader).toBeUndefined();
    const errors = await Promise.all([errorOf(alone.propose('never')), errorOf(alone.read())]);
    for (const error of errors) expect(error).toMatchObject({ code: 'TIMEOUT', outcome: 'failed' });
    expect(errors[0].message).toContain('member 1 has no leader');

    await cluster.open(2);
    await nodes[2].propose('second');
    expect(await cluster.read(2)).toEqual(['first', 'second']);

    const failing = await Cluster.start(1, { apply: () => JSON.parse('{') });
    const thrown = await errorOf(failing.nodes[1].propose('bad'));
    expect(thrown).toMatchObject({ code: 'STATE_MACHINE', outcome: 'unknown' });
    await eventually(() => failing.errors[1]?.cause).toBeInstanceOf(SyntaxError);
  });

  it('copies a command, and refuses what it has no room for', async () => {
    const cluster = await Cluster.start(1);
    const node = cluster.nodes[1];
    const bytes = Buffer.from('kept');
    const first = node.propose(bytes);
    bytes.fill(0);
    await Promise.all([first, node.propose('')]);
    expect(await cluster.read(1)).toEqual(['kept', '']);
    for (const wrong of [new Uint8Array(2 ** 23 + 1), { a: 1 } as never]) {
      expect(await errorOf(node.propose(wrong))).toMatchObject({ code: 'INVALID_ARGUMENT' });
    }
    const waiting = [1, 2, 3].map(() => errorOf(node.propose(new Uint8Array(2 ** 23))));
    const refused = errorOf(node.propose(new Uint8Array(2 ** 23)));
    await node.close();
    expect(await refused).toMatchObject({ code: 'OVERLOADED', outcome: 'failed' });
    for (const error of await Promise.all([...waiting, errorOf(node.read())])) {
      expect(error).toMatchObject({ code: 'CLOSED', outcome: 'failed' });
    }
  });

  it('replaces its leader with a member that needs a snapshot of many chunks', async () => {
    const cluster = await Cluster.start(3, { snapshotBytes: 1000 });
    const { nodes } = cluster;
    const commands = [
      ...numbered('x'.repeat(300_000), 12),
      '',
      ...numbered('y'.repeat(300_000), 12),
    ];
    for (const command of commands) await nodes[2].propose(command);
    await nodes[2].addMember(4, cluster.address(4));
    const promoted = nodes[2].promoteMember(4);
    await cluster.open(4);
    await promoted;
    expect(cluster.said.join()).toContain('4: installed a snapshot');

    await nodes[1].transferLeadership(1);
    await Promise.all([once(nodes[1], 'removed'), nodes[1].removeMember(1)]);
    expect(await errorOf(cluster.open(1).then((node) => node.read()))).toMatchObject({
      code: 'REMOVED',
    });
    await nodes[4].read();
    const voters = [2, 3, 4].map((id) => ({ id, address: cluster.address(id), isVoter: true }));
    expect(nodes[4].status().members).toEqual(voters);
    // Members 3 and 4 are a majority only if both changes survive a restart.
    for (const id of [2, 3, 4]) await nodes[id].close();
    await Promise.all([cluster.open(3), cluster.open(4)]);
    expect(await nodes[4].propose('last')).toBe(commands.length + 1);
    expect((await cluster.read(4)).join() === [...commands, 'last'].join()).toBe(true);
    expect(cluster.errors).toEqual({});
  });

  it('refuses changes of members that are wrong, or would cost the majority', async () => {
    const cluster = await Cluster.start(1);
    let node = cluster.nodes[1];
    const refusal = async (call: Promise<void>) => (await errorOf(call)).message;
    expect(await refusal(node.removeMember(1))).toContain('is the last voter');
    expect(await refusal(node.promoteMember(7))).toBe('7 is not a member');
    expect(await refusal(node.addMember(2, 'nowhere'))).toContain('must be HOST:PORT');
    expect(await refusal(node.addMember(2, cluster.address(1)))).toContain('address of member 1');
    await Promise.all([1, 2].map(() => node.addMember(2, cluster.address(2))));
    expect(await refusal(node.transferLeadership(2))).toContain('the voters are 1');
    await node.close();
    node = await cluster.open(1, { timeoutMs: 500 });
    expect((await errorOf(node.promoteMember(2))).code).toBe('TIMEOUT');
    await node.close();
    node = await cluster.open(1);
    await node.read();
    expect(node.status().members.map(({ isVoter }) => isVoter)).toEqual([true, false]);
    await node.removeMember(2);
    expect(await refusal(node.addMember(2, cluster.address(2)))).toContain('has been used');
  });

  it('stops if it has lost its directory', async () => {
    const cluster = await Cluster.start(2);
    // The first is answered after the member has asked to be bound to its directory.
    for (const command of ['a', 'b']) await cluster.nodes[2].propose(command);
    await cluster.read(1);
    await cluster.nodes[2].close();
    rmSync(cluster.path(2), { recursive: true });
    await cluster.open(2);
    await eventually(() => cluster.errors[2]?.message).toContain('has run with another directory');
  });

  it('replicates over TLS, and says why it refuses a member of another CA or cluster', async () => {
    const [ours, theirs] = [new TestAuthority(), new TestAuthority()];
    onTestFinished(() => void [ours.remove(), theirs.remove()]);
    const filesOf = async (authority: TestAuthority) => {
      const { cert, key } = await authority.issueLocal('member');
      return { certFile: cert, keyFile: key, caFile: ours.ca };
    };
    const cluster = await Cluster.plan(3, { tls: await filesOf(ours) });
    await Promise.all(cluster.ids.map((id) => cluster.open(id)));
    await cluster.nodes[1].bootstrap();
    await Promise.all([cluster.read(2), cluster.read(3)]);
    await cluster.nodes[3].close();
    expect(await cluster.nodes[1].propose('secret')).toBe(1);

    await cluster.open(3, { tls: await filesOf(theirs) });
    await eventually(() => cluster.said.join('\n')).toMatch(/^[12]: .*member 3.*certificate/m);
    await cluster.nodes[3].close();
    expect(cluster.lists[3]).toEqual([]);
    await cluster.open(3, { cluster: 'other', directory: cluster.path(3, 'other') });
    await eventually(() => cluster.said.join('\n')).toMatch(/^3: .*check peers and cluster$/m);
    expect(cluster.lists[3]).toEqual([]);
  });
});
