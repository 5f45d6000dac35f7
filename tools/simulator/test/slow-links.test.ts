// @module-tag release

// Each kind of transfer between members, with production's sizes and timeouts, on virtual time.
import { encodeWords, RedisServer } from '@lockstep/adapter-redis';
import { BinaryWriter } from '@lockstep/model';
import { onlyVoters } from '@lockstep/replica';
import { encodeAddMember } from '@lockstep/state-machine';
import { describe, expect, it } from 'vitest';
import { isLong } from '../../../test/support/rounds.ts';
import { NodeClock, schedulerOf } from '../src/clock.ts';
import { SimCluster } from '../src/cluster.ts';
import type { SimNode } from '../src/node.ts';
import { UNOBSERVED } from '../src/observer.ts';
import { PROFILES } from '../src/profiles.ts';
import { SCENARIOS } from '../src/scenarios.ts';
import type { Settings } from '../src/settings.ts';
import { encodeCommand } from '../src/wire/resp.ts';
import { World } from '../src/world.ts';

const MB = 1_000_000;
const ORIGIN = { principal: 0, db: 0, client: { id: 1, address: '127.0.0.1:1' } };

class ThreeMembers {
  readonly lines: string[] = [];
  readonly world = new World(1, (line) => this.lines.push(line));
  readonly leader: SimNode;
  readonly follower: SimNode;
  readonly #cluster: SimCluster;
  #storedBytes = 0;

  constructor(tuning: Settings['tuning'] = {}) {
    const { world } = this;
    const drawn = PROFILES.idle(SCENARIOS.undeferred.settings(world));
    const settings = { ...drawn, requestTimeoutMs: 7000, segmentBytes: 16 * MB, tuning };
    const newClock = (): NodeClock => new NodeClock(world, 1, 0, 0, 0);
    this.#cluster = new SimCluster(world, settings, UNOBSERVED, { newClock });
    for (const node of this.#cluster.nodes) node.start();
    this.wait(5000);
    this.leader = this.#cluster.nodes.find(({ replica }) => replica!.raft.role === 'leader')!;
    this.follower = this.#cluster.nodes.find((node) => node !== this.leader)!;
  }

  start(id: number): void {
    this.#cluster.add(id, onlyVoters([1, 2, 3]), true).start();
  }

  wait(ms: number, until?: () => boolean): void {
    this.world.run(this.world.nowUs + ms * 1000, until);
  }

  submit(node: SimNode, command: Uint8Array): void {
    node.replica!.submit(command, { applied: () => {}, failed: () => {} });
  }

  write(node: SimNode, bytes: number): void {
    const words = ['SET', `key-${this.#storedBytes}`, 'x'.repeat(bytes)];
    this.#storedBytes += bytes;
    this.submit(node, encodeWords(new BinaryWriter(64), ORIGIN, words));
  }

  /** Returns a function that sends a command on a new Redis connection, and collects its reply. */
  redisAt(node: SimNode): (...words: string[]) => { text: string } {
    const server = new RedisServer({
      replica: node.replica!,
      clock: node.clock.clockOf(node.life),
      random: this.world.stream('redis'),
      scheduler: schedulerOf(this.world, node.life),
      ...{ password: '', port: 6379, clientsMax: 10_000, log() {} },
    });
    return (...words) => {
      const reply = { text: '' };
      const session = server.accept({
        ...{ address: '127.0.0.1:1', localAddress: '127.0.0.1:6379', unsentBytes: () => 0 },
        ...{ end() {}, destroy() {}, pause() {}, resume() {} },
        write: (bytes) => (reply.text += Buffer.from(bytes).toString()),
      });
      session!.receive(encodeCommand(words));
      return reply;
    };
  }

  narrow(kbits: number, roundTripMs: number): void {
    const link = { bytesPerMs: kbits / 8, latencyUs: 500 * roundTripMs };
    Object.assign(this.#cluster.wires.weather, link);
  }

  store(bytes: number): void {
    while (this.#storedBytes < bytes) {
      this.write(this.leader, 50_000);
      this.wait(5);
    }
    this.wait(5000);
  }

  /** In the promised time every member has all data and follows the log again, under one leader. */
  expectTransfer(bytes: number, kbits: number, roundTripMs: number): void {
    const { raft } = this.leader.replica!;
    const { term } = raft;
    const bytesPerMs = kbits / 8;
    this.narrow(kbits, roundTripMs);
    this.wait((1.5 * bytes) / bytesPerMs + 8000);
    this.write(this.follower, 1);
    this.wait(2000);
    expect(this.world.violation).toBeUndefined();
    expect(raft.role).toBe('leader');
    expect(this.follower.replica!.status().pendingCommands).toBe(0);
    for (const { replica } of this.#cluster.nodes) {
      expect(replica!.raft.term).toBe(term);
      expect(replica!.state.liveBytes).toBeGreaterThan(this.#storedBytes);
      expect(replica!.state.revision).toBe(this.leader.replica!.state.revision);
    }
  }
}

const LINKS: [kbits: number, roundTripMs: number][] = [[256, 300]];
if (isLong) LINKS.push([256, 1], [1500, 1], [100_000, 300]);

describe.each(LINKS)('at %i kbit/s with a round trip of %i ms', (kbits, roundTripMs) => {
  it('a new learner gets the data once', () => {
    const cluster = new ThreeMembers();
    cluster.store(3 * MB);
    const learner = { name: 'n4', etcdId: 4n, peerAddress: 'n4:2380', learner: true };
    cluster.submit(cluster.leader, encodeAddMember(learner));
    cluster.wait(1000);
    cluster.start(4);
    cluster.expectTransfer(3 * MB, kbits, roundTripMs);
  });

  it.each([
    ['the log', {}, false],
    ['a snapshot', { logEntriesMax: 20, logEntriesTrailing: 5 }, true],
  ])('a voter catches up from %s', (_, tuning, isSnapshot) => {
    const cluster = new ThreeMembers(tuning);
    cluster.follower.crash(false);
    cluster.store(3 * MB);
    cluster.follower.start();
    cluster.expectTransfer(3 * MB, kbits, roundTripMs);
    expect(cluster.lines.some((line) => line.includes('installed snapshot'))).toBe(isSnapshot);
  });

  it('a large write at the leader is replicated', () => {
    const cluster = new ThreeMembers();
    cluster.write(cluster.leader, MB);
    cluster.expectTransfer(MB, kbits, roundTripMs);
  });

  it('a large write at a follower travels to the leader and back', () => {
    const cluster = new ThreeMembers();
    cluster.write(cluster.follower, MB);
    cluster.expectTransfer(2 * MB, kbits, roundTripMs);
  });

  it('a lock is renewed while a large Redis request travels from its follower', () => {
    const cluster = new ThreeMembers();
    const { term } = cluster.leader.replica!.raft;
    const send = cluster.redisAt(cluster.follower);
    send('SET', 'lock', 'me', 'PX', '10000');
    cluster.narrow(kbits, roundTripMs);
    const large = send('SET', 'large', 'x'.repeat(kbits > 256 ? 20 * MB : 1.1 * MB));
    for (let round = 0; round < 200 && large.text === ''; round++) {
      const renewal = send('PEXPIRE', 'lock', '10000');
      cluster.wait(3000);
      expect(renewal.text).toBe(':1\r\n');
    }
    expect(large.text).toBe('+OK\r\n');
    expect(cluster.world.violation).toBeUndefined();
    expect(cluster.follower.replica!.raft.term).toBe(term);
  });

  it('a damaged log is repaired', () => {
    const cluster = new ThreeMembers({ checkpointFlushMs: 1e6, checkpointSyncMs: 1e6 });
    cluster.store(3 * MB);
    const { follower } = cluster;
    follower.crash(true);
    const segments = follower.disk.logFiles().map((path) => follower.disk.files.names.file(path)!);
    const largest = segments.sort((a, b) => b.size - a.size)[0]!;
    largest.write(100_000, new Uint8Array(0.8 * MB).fill(0x55));
    largest.sync(largest.order);
    follower.start();
    cluster.expectTransfer(0.8 * MB, kbits, roundTripMs);
    expect(cluster.lines.join('\n')).toMatch(/are repaired/);
  });
});
