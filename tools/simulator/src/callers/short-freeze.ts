import { leaderOf } from '../faults/leader.ts';
import { FIRST_FAULT_MS } from './aimed-faults.ts';
import type { Caller } from './caller.ts';
import { first, type Task } from './task.ts';

const ROUNDS = 10;

/** OneBeliever: a caller gives up a release within a freeze that is too short to make it late. */
export function* giveUpInShortFreeze(caller: Caller): Task {
  const { stage, stream } = caller;
  const { world, oracle } = stage;
  yield* stage.sleep(FIRST_FAULT_MS);
  for (let round = 0; round < ROUNDS; round++) {
    const key = `${caller.name}:${round}`;
    const leader = stage.members.find(({ node }) => node === leaderOf(stage.nodes));
    const follower = stream.pick(stage.members.filter((member) => member !== leader));
    const [old, rival] = [yield* caller.connect(follower), yield* caller.connect(leader)];
    yield* stage.sleep(stream.between(300, 400));
    const { life } = follower.node;
    follower.node.pause(1000 * stream.between(145, 240));
    old.ask(['DEL', key], () => {});
    yield* stage.sleep(40);
    // The member reads the close one poll after the request.
    stage.after(life.pausedUntilUs / 1000 - world.nowMs + 1, () => old.socket.finish());
    yield* first((resume) => rival.ask(['SET', key, 'new', 'NX', 'PX', '60000'], resume));
    const wasFrozen = world.nowUs < life.pausedUntilUs;
    yield* stage.sleep(500);
    rival.socket.close();
    if (!wasFrozen) continue;
    oracle.count('locks taken during a short freeze');
    if ((yield* caller.insist(() => caller.redis('EXISTS', key))) !== 1)
      world.fail('OneBeliever', `a release that was given up has ended a newer hold of ${key}`);
  }
}
