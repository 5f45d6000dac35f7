// Moments that random faults seldom hit, staged step by step on a simulated cluster.
import { etcdApi, type Rpc } from '@lockstep/adapter-etcd';
import { encodeSetOption } from '@lockstep/state-machine';
import { describe, expect, it } from 'vitest';
import { Caller, SESSION_MS } from '../src/callers/caller.ts';
import { RECIPES } from '../src/callers/recipes.ts';
import { Stage } from '../src/callers/stage.ts';
import type { Task } from '../src/callers/task.ts';
import { leaderOf } from '../src/faults/leader.ts';
import type { SimNode } from '../src/node.ts';
import { SCENARIOS } from '../src/scenarios.ts';
import { RedisConnection, RespError, type RespValue } from '../src/workload/redis-connection.ts';
import { World } from '../src/world.ts';

/** Three members without faults. */
function started(more = {}, seed = 1) {
  const world = new World(seed);
  const settings = { ...SCENARIOS.stranded.settings(world), members: 3, electionMs: 1000, ...more };
  const stage = new Stage(world, settings, []);
  const wait = (ms: number): void => {
    world.run(world.nowUs + ms * 1000);
    expect(world.violation).toBeUndefined();
  };
  /** Sends a Redis command on a new connection. */
  const ask = (node: SimNode, line: string) => {
    const member = stage.members.find((one) => one.node === node)!;
    const connection = new RedisConnection(member, { closed() {}, surplus() {} });
    const request = { connection, reply: undefined as RespValue | undefined };
    connection.ask(line.split(' '), (reply) => Object.assign(request, { reply }));
    return request;
  };
  for (const node of stage.nodes) node.start();
  wait(5000);
  const leader = leaderOf(stage.nodes)!;
  return { stage, wait, ask, leader, follower: stage.nodes.find((node) => node !== leader)! };
}

it('gives back the lock of a caller that waits out a freeze, and leaves just before its grant', () => {
  const { stage, wait, ask, leader, follower } = started();
  const { connection } = ask(follower, 'PING');
  wait(50);
  follower.pause(400_000);
  stage.wires.clog(leader.id, follower.id);
  connection.ask('LOCK ACQUIRE job gone PX 60000'.split(' '), () => {});
  wait(550);
  const granted = ask(leader, 'GET job');
  connection.socket.finish();
  wait(30);
  stage.wires.unclog(leader.id, follower.id);
  wait(1000);
  const later = ask(leader, 'GET job');
  wait(100);
  expect(granted.reply).toBe('gone');
  expect(later.reply).toBeNull();
});

it('ends the waits that the scheduler holds back at a member that is cut off', () => {
  const { stage, wait, ask, follower } = started();
  for (const { id } of stage.nodes) if (id !== follower.id) stage.wires.clog(id, follower.id);
  const waits = Array.from({ length: 50 }, () => ask(follower, 'BRPOP jobs 1'));
  wait(4000);
  expect(waits.filter(({ reply }) => reply === undefined).length, 'unanswered waits').toBe(0);
});

describe('an etcd call that waits for room in the log', () => {
  const { KV, LEASE, LOCK, WATCH } = etcdApi;
  const key = Buffer.from('job');

  /** The caller leaves at once, and the log stalls for `stallMs`. Returns the key of each change. */
  function changesAfter<Q, S>(
    rpc: Rpc<Q, S>,
    fields: Partial<Q>,
    leaves: 'cancels' | 'closes',
    stallMs: number,
  ): string[] {
    const { stage, wait, leader, follower } = started();
    const member = stage.members.find(({ node }) => node === follower)!;
    const [caller, other] = [member.connectEtcd(() => {}), member.connectEtcd(() => {})];
    const changes: string[] = [];
    const watch = other.stream(WATCH.watch, false, {
      response: ({ events }) => changes.push(...events.map(({ kv }) => `${kv!.key}`)),
      ended() {},
    });
    const createRequest = { key, rangeEnd: Buffer.from('joc'), startRevision: 0, watchId: 0n };
    const options = { progressNotify: false, filters: [], prevKv: false, fragment: false };
    watch.send({ createRequest: { ...createRequest, ...options } });
    other.unary(LEASE.grant, { ID: 1n, TTL: 60 }, () => {});
    wait(100);
    stage.wires.clog(leader.id, follower.id);
    for (let put = 0; put < 50; put++) other.unary(KV.put, { key: Buffer.from('other') }, () => {});
    wait(20);
    const cancel = caller.unary(rpc, fields, () => {});
    if (leaves === 'cancels') cancel();
    else caller.close();
    wait(stallMs);
    stage.wires.unclog(leader.id, follower.id);
    wait(1000);
    return changes;
  }

  it.each(['cancels', 'closes'] as const)(
    'puts its key after a short wait if its caller %s',
    (how) => {
      expect(changesAfter(KV.put, { key }, how, 50)).toEqual(['job']);
    },
  );

  it('is dropped after a long wait if its caller cancels', () => {
    expect(changesAfter(KV.put, { key }, 'cancels', 400)).toEqual([]);
  });

  it('takes no lock for a caller that has cancelled', () => {
    expect(changesAfter(LOCK.lock, { name: key, lease: 1n }, 'cancels', 50)).toEqual([]);
  });
});

it("a ZooKeeper holder relies on its session's last third only while it is connected", () => {
  const { stage, wait } = started();
  const beliefs: boolean[] = [];
  function* hold(caller: Caller): Task {
    const lock = yield* RECIPES.znode(caller, 'job');
    const believes = (yield* lock.acquire())!;
    const { zookeeper } = yield* caller.visit();
    yield* stage.sleep(0.7 * SESSION_MS);
    beliefs.push(believes());
    zookeeper!.close();
    beliefs.push(believes());
  }
  stage.run('holder', hold(new Caller(stage, 'holder')));
  wait(SESSION_MS);
  expect(beliefs).toEqual([true, false]);
});

// The seed decides who wins the election, and when.
it.each([1, 2, 3, 4])(
  'gives a live worker the job that is pushed while the leader is dead and still connected (%i)',
  (seed) => {
    const { stage, wait, ask, leader, follower } = started({}, seed);
    ask(leader, 'BRPOP jobs 10');
    wait(300);
    const worker = ask(follower, 'BRPOP jobs 10');
    wait(300);
    stage.wires.silently(() => leader.crash(true));
    wait(800);
    ask(follower, 'LPUSH jobs one');
    wait(5000);
    expect(worker.reply).toEqual(['jobs', 'one']);
  },
);

describe('a Redis pipeline', () => {
  function connected(more = {}) {
    const all = started({ logEntriesMax: 100_000, ...more });
    const { stage, wait, ask, leader, follower } = all;
    const { connection } = ask(follower, 'PING');
    connection.closesIfUnknown = false;
    const replies: unknown[] = [];
    const reply = (value: RespValue | undefined) =>
      replies.push(value instanceof RespError ? value.text.split(' ')[0] : value);
    const send = (...lines: string[]) =>
      connection.pipeline(lines.map((line) => ({ words: line.split(' '), reply })));
    const read = (line: string) => {
      const request = ask(leader, line);
      wait(500);
      return request.reply;
    };
    const others = stage.nodes.filter((node) => node !== follower);
    const outage = (ms: number) => {
      for (const node of others) node.pause(ms * 1000);
    };
    // The scheduler lets only a few commands of an unmeasured kind into the log during a fault.
    for (let round = 0; round < 20; round++) send('SET warm 1 NX', 'DECR warm', 'RPUSH warms 1');
    wait(1000);
    replies.length = 0;
    return { ...all, connection, replies, send, read, outage };
  }
  const SENTINEL = { addresses: { 'redis-sentinel': '127.0.0.1:26379' } };

  it('keeps its large write when its member loses its lease', () => {
    const { wait, follower, replies, send, read } = connected();
    follower.pause(4_500_000);
    wait(3500);
    send(`SET payload ${'x'.repeat(1_200_000)}`, 'RPUSH jobs 1');
    wait(5000);
    expect(replies).toEqual(['OK', 1]);
    expect(read('EXISTS payload jobs')).toBe(2);
  });

  it.each([
    ['is applied whole', ['SET stock 10 NX', 'DECR stock'], '9'],
    ['takes no lock with its last command', ['DECR other', 'SET stock me NX'], null],
  ])('%s after its member has closed the connection', (_, lines, stock) => {
    const { wait, connection, send, read, outage } = connected(SENTINEL);
    outage(6000);
    wait(2500);
    send(...lines);
    wait(8000);
    expect(connection.isOpen).toBe(false);
    expect(read('GET stock')).toBe(stock);
  });

  it('keeps its beginning under the strict rule if it is killed just as an outage ends', () => {
    const { wait, ask, leader, follower, replies, send, read, outage } = connected();
    leader.replica!.submit(encodeSetOption('late-requests', 'strict'));
    send('CLIENT ID');
    wait(500);
    outage(3500);
    wait(2900);
    send('SET stock 10 NX');
    wait(550);
    send('DECR stock');
    wait(20);
    ask(follower, `CLIENT KILL ID ${replies[0]}`);
    wait(5000);
    expect(read('GET stock')).toBe('9');
  });

  it('waits as long as its newest command may', () => {
    const { wait, replies, send, outage } = connected();
    outage(9000);
    wait(50);
    send('SET stock 10 NX');
    wait(6000);
    send('DECR stock');
    wait(7000);
    expect(replies).toEqual(['OK', 9]);
  });

  it('fails after the request timeout, and its client can retry on the connection', () => {
    const { wait, replies, send, outage } = connected();
    outage(12_000);
    wait(3000);
    send('SET stock 10 NX', 'DECR stock');
    wait(7200);
    expect(replies).toEqual(['CLUSTERDOWN', 'CLUSTERDOWN']);
    send('SET stock 10 NX', 'DECR stock');
    wait(7000);
    expect(replies.slice(2)).toEqual(['OK', 9]);
  });

  it('fails whole after twice the request timeout, if its client goes on sending', () => {
    const { wait, connection, replies, send, read, outage } = connected();
    outage(18_000);
    wait(3000);
    for (const ms of [5000, 5000, 4200]) {
      send('RPUSH jobs 1');
      wait(ms);
    }
    expect(replies).toEqual(['CLUSTERDOWN', 'CLUSTERDOWN', 'CLUSTERDOWN']);
    expect(connection.isOpen).toBe(false);
    wait(6000);
    expect(read('EXISTS jobs')).toBe(0);
  });

  it('can be retried at once on the connection if it times out while its member is frozen', () => {
    const { wait, follower, connection, replies, send, outage } = connected();
    outage(4000);
    wait(3000);
    connection.ask(['SET', 'stock', '10'], () => send('SET stock 11'));
    wait(100);
    follower.pause(8_000_000);
    wait(15_000);
    expect(replies).toEqual(['OK']);
  });

  it('loses its end if that waits in a frozen member while its beginning times out', () => {
    const { stage, wait, leader, follower, connection, send, read } = connected();
    stage.wires.silently(() => leader.crash(true));
    const other = stage.nodes.find((node) => node !== leader && node !== follower)!;
    other.pause(12_000_000);
    wait(3000);
    send('SET stock 10 NX');
    wait(100);
    follower.pause(8_000_000);
    follower.life.readsClientsFromUs = follower.life.pausedUntilUs + 10_000;
    send('DECR stock');
    leader.start();
    wait(15_000);
    expect(connection.isOpen).toBe(false);
    expect(read('EXISTS stock')).toBe(0);
  });
});
