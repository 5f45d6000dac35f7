// @module-tag search

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { OpCode } from '../../../packages/adapter-zookeeper/src/wire/opcodes.ts';
import { body, readStat } from '../../../packages/adapter-zookeeper/test/frames.ts';
import { SocketClient } from '../../../packages/adapter-zookeeper/test/socket-client.ts';
import { Cluster } from '../../support/cluster.ts';
import { isLong } from '../../support/rounds.ts';
import { ALL_WORDS } from './all-words.ts';
import { hasZooKeeper, RealZooKeeper } from './real-zookeeper.ts';
import { runPipelines } from './script.ts';
import { keysOf, shapeOf } from './word-shapes.ts';

/** What a ZooKeeper that stands alone cannot be asked. */

const isThere = hasZooKeeper['3.9'] || process.env.CI !== undefined;
const ROLES = ['leader', 'follower'] as const;
type Role = (typeof ROLES)[number];

describe.runIf(isLong && isThere)('beside three of ZooKeeper 3.9', () => {
  let real: RealZooKeeper[] = [];
  let cluster: Cluster;

  beforeAll(async () => {
    real = await RealZooKeeper.ensemble('3.9');
    cluster = await Cluster.start(3, ALL_WORDS);
  }, 300_000);
  afterAll(() => Promise.all([...real, cluster].map((one) => one?.stop())));

  async function both<T>(
    role: Role,
    ask: (address: string) => Promise<T>,
  ): Promise<[theirs: T, ours: T]> {
    const modes = await Promise.all(real.map(({ address }) => SocketClient.word(address, 'srvr')));
    const theirs = real[modes.findIndex((text) => text.includes(`Mode: ${role}`))]!;
    const ours = await cluster[role]();
    return Promise.all([ask(theirs.address), ask(`127.0.0.1:${ours.ports.zookeeper}`)]);
  }

  describe.each(ROLES)('a %s', (role) => {
    const say = (word: string) => both(role, (address) => SocketClient.word(address, word));

    it.each(['srvr', 'stat', 'isro'])('has the same lines in %s', async (word) => {
      const [theirs, ours] = await say(word);
      // The connection of the word before may still be listed.
      expect([...new Set(shapeOf(ours))]).toEqual([...new Set(shapeOf(theirs))]);
    });

    it('has the same keys in conf', async () => {
      const [theirs, ours] = await say('conf');
      expect(keysOf(ours)).toEqual(keysOf(theirs));
    });

    it('names nothing in mntr that is not there too, or was until 3.5', async () => {
      const [theirs, ours] = await say('mntr');
      const known = new Set([...keysOf(theirs), 'zk_followers']);
      expect(keysOf(ours).filter((key) => !known.has(key))).toEqual([]);
      const own = role === 'leader' ? 'quorum_ack_latency' : 'proposal_latency';
      expect(ours).toMatch(new RegExp(`^zk_cnt_${own}\t[1-9]`, 'm'));
    });
  });

  it('lists its members in /zookeeper/config alike', async () => {
    const [theirs, ours] = await both('follower', async (address) => {
      const client = await SocketClient.dial(address);
      await client.handshake();
      const { reply } = await client.ask(OpCode.GetData, body.read('/zookeeper/config'));
      await client.ask(OpCode.CloseSession);
      const text = Buffer.from(reply.body.buffer() ?? []).toString();
      expect(readStat(reply.body).dataLength).toBe(text.length);
      // Only the real ensemble has client addresses in its server lines.
      return text
        .replaceAll(/;.*/g, '')
        .replaceAll(/:\d+/g, ':PORT')
        .replace(/version=[0-9a-f]+$/, 'version=HEX');
    });
    expect(ours).toBe(theirs);
  });

  it('answers twenty writes and reads of one segment through a follower alike', async () => {
    const [theirs, ours] = await both('follower', runPipelines);
    console.log(ours.map(({ request, answers }) => [request, ...answers].join('\n  ')).join('\n'));
    expect(ours).toEqual(theirs);
  });
});
