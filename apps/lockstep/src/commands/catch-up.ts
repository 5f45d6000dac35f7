import { setTimeout as sleep } from 'node:timers/promises';
import type { MemberRow } from '@lockstep/admin';
import type { ClusterView, MemberView } from '@lockstep/admin/api';
import { askAny, askMembers } from '../client/admin-client.ts';
import { Progress } from '../client/progress.ts';

const POLL_MS = 500;

/**
 * Waits until a new member has caught up, or votes if it was added as a voter, and shows how many
 * log entries it still lacks. Unless `patient`, it stops waiting when the member is not running.
 */
export async function awaitCatchUp(
  addresses: readonly string[],
  id: number,
  patient: boolean,
): Promise<void> {
  let progress: Progress | undefined;
  let total = 0;
  let announced = false;
  try {
    for (; ; await sleep(POLL_MS)) {
      const member = (await askMembers(addresses)).members.find((one) => one.id === id);
      if (member === undefined) throw new Error('the member was removed while it was catching up');
      if (hasCaughtUp(member)) return;
      const view = await viewOf(addresses, id);
      const name = member.name || member.peerAddress;
      if (view?.reachable) {
        progress ??= new Progress(`${name} is catching up`, { unit: 'entries' });
        total = Math.max(total, view.lag ?? 0);
        progress.set(total - (view.lag ?? total), total);
      } else if (!patient) return;
      else if (!announced) console.error(`waiting for the member at ${member.peerAddress}`);
      announced = true;
    }
  } finally {
    progress?.finish();
  }
}

const hasCaughtUp = ({ role, caughtUp }: MemberRow): boolean =>
  role === 'learner' ? caughtUp : role !== 'joining';

/** Undefined from a member that is too old to report lag. */
async function viewOf(addresses: readonly string[], id: number): Promise<MemberView | undefined> {
  const cluster = await askAny<ClusterView>(addresses, '/api/cluster').catch(() => undefined);
  return cluster?.members.find((member) => member.id === id);
}
