// Leaves a joint configuration that has `autoLeave`, as etcd's Raft does.
//
// The host owns the encoding of configuration entries, so the entry that leaves has fixed bytes of
// its own, and the driver applies it without `changeMembers`. A host may also leave by itself, and
// then expects to see its own entry. So the leader first waits for one election timeout.
import type { Configuration, Entry, Raft } from './contract.ts';

/** Stored in logs, so it never changes. */
const LEAVE = Uint8Array.from('\0lockstep/raft: leave joint\0', (letter) => letter.charCodeAt(0));

export function isAutoLeave({ data }: Entry): boolean {
  return data.length === LEAVE.length && LEAVE.every((byte, i) => byte === data[i]);
}

export function withoutOutgoing({ voters, learners, learnersNext }: Configuration): Configuration {
  const all = [...learners, ...learnersNext];
  return { voters, votersOutgoing: [], learners: all, learnersNext: [], autoLeave: false };
}

/** Adds the proposal to `raft.tick`. A refused proposal is repeated at the next tick. */
export function leaveAfter(ticks: number, raft: Raft): void {
  const tick = raft.tick.bind(raft);
  let jointTicks = 0;
  raft.tick = () => {
    tick();
    const isDue = raft.role === 'leader' && raft.status().configuration.autoLeave;
    jointTicks = isDue ? jointTicks + 1 : 0;
    if (jointTicks > ticks) raft.proposeConfiguration(LEAVE);
  };
}
