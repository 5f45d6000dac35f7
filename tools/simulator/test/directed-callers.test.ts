// Moments that random faults seldom hit, staged step by step on a simulated cluster.
import { expect, it } from 'vitest';
import { Caller, SESSION_MS } from '../src/callers/caller.ts';
import { RECIPES } from '../src/callers/recipes.ts';
import { Stage } from '../src/callers/stage.ts';
import type { Task } from '../src/callers/task.ts';
import { leaderOf } from '../src/faults/leader.ts';
import type { SimNode } from '../src/node.ts';
import { SCENARIOS } from '../src/scenarios.ts';
import { RedisConnection, type RespValue } from '../src/workload/redis-connection.ts';
import { World } from '../src/world.ts';

/** Three members without faults. */
function started() {
  const world = new World(1);
  const settings = { ...SCENARIOS.stranded.settings(world), members: 3, electionMs: 1000 };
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

it('gives a live worker the job that is pushed while the leader is dead and still connected', () => {
  const { stage, wait, ask, leader, follower } = started();
  ask(leader, 'BRPOP jobs 10');
  wait(300);
  const worker = ask(follower, 'BRPOP jobs 10');
  wait(300);
  stage.wires.silently(() => leader.crash(true));
  wait(800);
  ask(follower, 'LPUSH jobs one');
  wait(5000);
  expect(worker.reply).toEqual(['jobs', 'one']);
});
