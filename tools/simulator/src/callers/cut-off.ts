// Redis programs whose member is cut off from the others.
import { CLOCK_RATE_MIN } from '../clock.ts';
import { leaderOf } from '../faults/leader.ts';
import { type RedisConnection, RespError } from '../workload/redis-connection.ts';
import { type Caller, LIMIT_MS_MIN } from './caller.ts';
import type { Task } from './task.ts';
import { PATIENCE_MS } from './values.ts';

const SEND_EVERY_MS = 50;

function* connect(caller: Caller): Task<RedisConnection> {
  return yield* caller.connect((yield* caller.visit()).member);
}

/** NoLateWrite: a write that waits in its member behind a read is as old as that read. */
export function* writeBehindRead(caller: Caller): Task {
  const { stage, name } = caller;
  if (!stage.protectsValues) caller.stuckShare = 0;
  for (let round = 0; !stage.faults.areOver; round++) {
    yield* caller.insist(() => caller.redis('PING'));
    yield* caller.aim();
    (yield* caller.visit()).redis?.ask(['GET', name], () => {});
    yield* caller.redis('SET', name, 'old');
    yield* caller.insist(() => caller.redis('SET', name, `${round}`));
    yield* stage.sleep(caller.stream.exponential(200) + stage.faults.remainingMs);
    const read = yield* caller.insist(() => caller.redis('GET', name));
    if (read !== `${round}`)
      stage.world.fail('NoLateWrite', `${name} wrote ${round}, and reads ${read}`);
  }
}

/** PipelineOrder: if a client closes without its replies, only its last writes are missing. */
export function* appendAndClose(caller: Caller): Task {
  const { stage, name } = caller;
  for (let round = 0; !stage.faults.areOver; round++) {
    const [key, connection] = [`${name}:${round}`, yield* connect(caller)];
    let isRefused = false;
    yield* caller.aim();
    for (let count = 0; count * SEND_EVERY_MS <= LIMIT_MS_MIN && connection.isOpen; count++) {
      connection.ask(['RPUSH', key, `${count}`], (reply) => {
        isRefused ||= reply instanceof RespError;
      });
      yield* stage.sleep(SEND_EVERY_MS);
    }
    connection.close();
    yield* stage.sleep(stage.faults.remainingMs);
    const list = yield* caller.insist(() => caller.redis('LRANGE', key, '0', '-1'));
    if (!isRefused && (list as string[]).some((item, at) => item !== `${at}`))
      stage.world.fail('PipelineOrder', `${key} holds ${list}`);
  }
}

/**
 * NoJobLost: a pop waits in a follower that is cut off, and its caller closes before the cut ends.
 * Under the rule `strict`, apply would not undo that pop, so the follower must withdraw it.
 */
export function* popAndClose(caller: Caller): Task {
  const { stage, stream, name } = caller;
  const { world, faults } = stage;
  caller.limitMs = PATIENCE_MS;
  for (let round = 0; !faults.areOver; round++) {
    const key = `${name}:${round}`;
    yield* stage.sleep(stream.exponential(200) + faults.remainingMs);
    const jobs = yield* caller.insist(() => caller.redis('LPUSH', key, 'job'));
    // A leader would log the pop while its caller still waits.
    const follower = stream.pick(
      stage.members.filter(({ node }) => node !== leaderOf(stage.nodes)),
    );
    const [worker, sinceMs] = [yield* caller.connect(follower), world.nowMs];
    // A longer cut would end the follower's lease, which also drops the pop.
    faults.aim(follower.node, stream.between(1000, 2000));
    yield* stage.sleep(100);
    if (!faults.wasCutOff(follower.node, sinceMs, 0)) {
      worker.close();
      continue;
    }
    worker.ask(['LPOP', key], () => {});
    yield* stage.sleep(stream.below(LIMIT_MS_MIN));
    worker.close();
    yield* stage.sleep(faults.remainingMs);
    stage.oracle.count('pops given up in a cut');
    if ((yield* caller.insist(() => caller.redis('LLEN', key))) !== jobs)
      world.fail('NoJobLost', `a pop that was given up at n${follower.node.id} has taken ${key}`);
  }
}

/** WaitEnds, ClientMoves: a lasting cut ends a wait without a limit, and an idle connection. */
export function* waitAndIdle(caller: Caller): Task {
  const { stage, name } = caller;
  const { world, faults, settings } = stage;
  const noticeMs = (4 * settings.electionMs) / CLOCK_RATE_MIN + 500;
  while (!faults.areOver) {
    yield* caller.insist(() => caller.redis('GET', name));
    const [waiting, idle] = [yield* connect(caller), yield* connect(caller)];
    const [{ node }, sinceMs] = [idle.adapters, world.nowMs];
    waiting.ask(['BRPOP', name, '0'], () => {});
    yield* stage.sleep(caller.stream.exponential(200));
    yield* caller.aim();
    const hasLasted = (): boolean => faults.wasCutOff(node, sinceMs, noticeMs);
    while (faults.remainingMs > 0 && !hasLasted()) yield* stage.sleep(100);
    if (hasLasted()) {
      stage.oracle.count('clients of a lasting cut');
      if (!`${waiting.socket.lastWritten}`.startsWith('-'))
        world.fail('WaitEnds', `${name} has no error for its wait at n${node.id}`);
      if (idle.isOpen) world.fail('ClientMoves', `${name} is still connected to n${node.id}`);
    }
    waiting.close();
    idle.close();
  }
}
