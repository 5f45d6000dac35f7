// Joins the etcd adapter, which runs the controller of jobs and groups, to the admin port.
import { etcdAdapter, WorkRunner, workIndexOf, workKeysOf } from '@lockstep/adapter-etcd';
import type { WorkSource } from '@lockstep/admin';
import { keyText, type Replica } from '@lockstep/replica';
import { nodeClock } from '../member/node-ports.ts';

/** The admin port opens before the background work starts. */
const runners = new WeakMap<Replica, WorkRunner>();

export function startWork(replica: Replica, log: { error(text: string): void }): WorkRunner {
  const onFault = (folder: string, error: unknown): void =>
    log.error(`The controller skips ${keyText(folder)} for a minute; please report this: ${error}`);
  return runners.getOrInsert(replica, new WorkRunner({ replica, clock: nodeClock, onFault }));
}

export const workSourceOf = (replica: Replica): WorkSource => ({
  replica,
  store: etcdAdapter.keys![0]!,
  index: () => workIndexOf(replica.state),
  keys: () => workKeysOf(replica.state),
  now: () =>
    runners.get(replica)?.now() ?? { wall: nodeClock.wallMs(), steady: replica.state.time },
});
