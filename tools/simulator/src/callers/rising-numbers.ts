// Programs that rely on numbers that never repeat.
import { ErrorCode } from '@lockstep/adapter-zookeeper';
import { body, Op } from '../wire/zookeeper.ts';
import type { Caller } from './caller.ts';
import type { Task } from './task.ts';

const TTL_MS = 200;
const SEQUENTIAL = 2;

/** GuardedWrite: once a lock's next holder has written, the expired holder's write is refused. */
export function* writeAfterExpiry(caller: Caller): Task {
  const { stage, name } = caller;
  const write = (token: number) =>
    caller.redis('GUARD', 'HIGH', name, `${token}`, 'SET', `${name}:resource`, `${token}`);
  let stale: number | undefined;
  for (let round = 0; !stage.faults.areOver; round++) {
    yield* stage.sleep(TTL_MS);
    const token = yield* caller.redis('LOCK', 'ACQUIRE', name, `${round}`, 'PX', `${TTL_MS}`);
    if (typeof token !== 'number') continue;
    yield* caller.insist(() => write(token));
    if (stale !== undefined && (yield* write(stale)) !== undefined)
      stage.world.fail('GuardedWrite', `${name} writes under ${stale} after ${token}`);
    stale = token;
  }
}

/** FencingMonotone: a sequential node's number is above those of its deleted predecessors. */
export function* createInSequence(caller: Caller): Task {
  const { stage, name } = caller;
  let last = '';
  while (!stage.faults.areOver) {
    yield* stage.sleep(TTL_MS);
    const reply = yield* caller.zookeeper([Op.create, body.create(`/${name}-`, '', SEQUENTIAL)]);
    if (reply?.error !== ErrorCode.Ok) continue;
    const path = reply.body.text();
    if (path <= last) stage.world.fail('FencingMonotone', `${path} is created after ${last}`);
    last = path;
    yield* caller.zookeeper([Op.delete, body.delete(path)]);
  }
}
