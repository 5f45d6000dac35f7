// Waiters whose member vanishes or falls behind. Random faults seldom hit these moments.
import { leaderOf } from '../faults/leader.ts';
import type { SimNode } from '../node.ts';
import { RedisConnection, type RespValue } from '../workload/redis-connection.ts';
import { FIRST_FAULT_MS } from './aimed-faults.ts';
import type { Stage } from './stage.ts';
import { first, type Task } from './task.ts';

const ROUNDS = 4;
/** Less than a new leader waits for a first answer. */
const SLOW_US = 60_000;

export function* strandWaiters(stage: Stage): Task {
  for (let round = 0; round < ROUNDS; round++) {
    for (const story of [pushDuringElection, waitWithinSnapshot]) {
      yield* stage.sleep(FIRST_FAULT_MS);
      while (leaderOf(stage.nodes) === undefined) yield* stage.sleep(100);
      yield* story(stage, `${story.name}-${round}`);
    }
  }
}

/**
 * The leader's machine vanishes. Of five members, another one vanishes too, or is slow to answer
 * the new leader. NoJobLost: a live worker gets the job. TurnKept: it is the one that asked first.
 */
function* pushDuringElection(stage: Stage, queue: string): Task {
  const { world, wires, nodes, settings } = stage;
  const stream = world.stream(queue);
  const leader = leaderOf(nodes)!;
  const live = stream.shuffled(nodes.filter((node) => node !== leader));
  const dead = live.length > 2 && stream.chance(0.5) ? [leader, live.pop()!] : [leader];
  const [oldest, ...others] = live as [SimNode, ...SimNode[]];
  const served: SimNode[] = [];
  const work = (node: SimNode): void =>
    connect(stage, node).ask(['BRPOP', queue, '10'], (reply) => {
      if (Array.isArray(reply)) served.push(node);
    });
  for (const node of dead) work(node);
  const isSlow = live.length > 3;
  if (isSlow) {
    for (const node of live) {
      work(node);
      yield* stage.sleep(300);
    }
  }
  // The next leader may have the waiters in its log, but not yet in its state.
  yield* stage.sleep(stream.pick([1, 3, 300]));
  for (const node of dead) wires.silently(() => node.crash(true));
  if (!isSlow) work(oldest);
  yield* stage.sleep(settings.electionMs * 0.8);
  if (!isSlow && stream.chance(0.4)) {
    // The winner freezes just before its election, or soon after it.
    if (stream.chance(0.5)) {
      while (leaderOf(nodes) === undefined) yield* stage.sleep(5);
      yield* stage.sleep(stream.below(200));
    }
    for (const node of live) node.pause(400_000);
  }
  let isPushed = false;
  connect(stage, stream.pick(others)).ask(['LPUSH', queue, 'job'], (reply) => {
    isPushed = reply === 1;
  });
  while (leaderOf(nodes) === undefined) {
    if (isSlow) oldest.pause(SLOW_US);
    yield* stage.sleep(5);
  }
  yield* stage.sleep(1000);
  if (!isPushed) world.fail('FailoverInvisible', `the push to ${queue} is not confirmed`);
  else if (served.length === 0) world.fail('NoJobLost', `no live worker gets the job of ${queue}`);
  else if (served[0] !== oldest) world.fail('TurnKept', `n${oldest.id} loses its turn in ${queue}`);
  for (const node of dead) node.start();
}

/** NoJobLost: a member removes a departed caller's waiter that it knows only from a snapshot. */
function* waitWithinSnapshot(stage: Stage, queue: string): Task {
  const { world, wires, nodes } = stage;
  const leader = leaderOf(nodes)!;
  const deaf = world.stream(queue).pick(nodes.filter((node) => node !== leader));
  const [worker, producer] = [connect(stage, deaf), connect(stage, leader)];
  const ask = (...words: string[]): Task<RespValue | undefined> =>
    first((resume) => producer.ask(words, resume));
  const sentMs = world.nowMs;
  wires.clog(leader.id, deaf.id);
  worker.ask(['BRPOP', queue, '0'], () => {});
  while (world.nowMs < sentMs + 1500) {
    yield* ask('INCR', 'filler');
    yield* stage.sleep(5);
  }
  worker.socket.finish();
  wires.reset(leader.id, deaf.id);
  wires.unclog(leader.id, deaf.id);
  yield* stage.sleep(3000);
  if ([...stage.forgotMs.values()].some((ms) => ms > sentMs)) stage.oracle.count('waits skipped');
  yield* ask('LPUSH', queue, 'job');
  yield* stage.sleep(1000);
  if ((yield* ask('RPOP', queue)) !== 'job') world.fail('NoJobLost', `${queue} has lost its job`);
}

function connect({ members, world }: Stage, node: SimNode): RedisConnection {
  return new RedisConnection(members.find((member) => member.node === node)!, {
    closed: () => {},
    surplus: () => world.fail('AnsweredOnce', `a caller at n${node.id} gets a surplus reply`),
  });
}
