import { leaderOf } from '../faults/leader.ts';
import type { SimNode } from '../node.ts';
import type { Stage } from './stage.ts';
import { first, type Task } from './task.ts';

const ROUNDS = 6;

/** ServedInContact for a follower that returns to a healthy cluster from a restart or a freeze. */
export function* checkReturningFollowers(stage: Stage): Task {
  const { world, nodes } = stage;
  const stream = world.stream('returning followers');
  for (let round = 0; round < ROUNDS; round++) {
    const leader = leaderOf(nodes);
    const node = stream.pick(nodes.filter((one) => one !== leader));
    const awayMs = stream.between(300, 2500);
    const restarts = round % 2 === 0;
    if (restarts) node.crash(false);
    else node.pause(awayMs * 1000);
    yield* stage.sleep(awayMs);
    if (restarts) node.start();
    while (node.replica === undefined) yield* stage.sleep(1);
    yield* checkHealth(stage, node);
    yield* stage.sleep(500);
  }
}

/** Reads as `/health` does. */
function checkHealth({ world, oracle }: Stage, node: SimNode): Task {
  const replica = node.replica!;
  const fail = (what: string): void => world.fail('ServedInContact', `member ${node.id} ${what}`);
  return first((resume) => {
    replica.readIndex({
      reached: () => {
        oracle.count('health checks');
        if (!replica.inContact) fail('answers a read, and has no contact');
        resume();
      },
      failed: (error) => fail(`cannot read: ${error.message}`),
    });
  });
}
