import type { FinalizeResult } from '@lockstep/replica';
import type { Stage } from './stage.ts';
import { first, type Task } from './task.ts';

/** LevelHeld: a member that has died without closing its connections may return as an older one. */
export function* finalizeAfterSilentDeath(stage: Stage): Task {
  const { world, wires, nodes } = stage;
  const stream = world.stream('finalizer');
  while (!stage.faults.areOver) {
    yield* stage.sleep(stream.between(1000, 3000));
    const [dead, asked] = stream.shuffled(nodes);
    const replica = asked?.replica;
    if (dead === undefined || replica === undefined) continue;
    wires.silently(() => dead.crash(stream.chance(0.5)));
    const { kind } = yield* first<FinalizeResult>((done) => replica.finalizeLevel!(done));
    if (kind === 'raised') world.fail('LevelHeld', `the level rises without n${dead.id}`);
    stage.oracle.count(`finalize ${kind}`);
    dead.start();
  }
}
