import type { Replica } from '@lockstep/replica';
import { encodePeerAddressHint, type MemberRecord } from '@lockstep/state-machine';
import type { Logger } from 'pino';
import { isWildcard, type ListedMember, parseCluster } from '../settings/option-value.ts';
import type { Settings } from '../settings/settings.ts';
import { type InitialCluster, isEnsemble } from './initial-cluster.ts';
import type { Closable } from './shutdown.ts';

const INTERVAL_MS = 250;

/**
 * An ensemble is bootstrapped without peer addresses, but tools and joining members need them. So
 * each member records the addresses at which it reaches the others. It records its own only when it
 * is alone, because the others may know it by another name.
 */
export function hintPeerAddresses(replica: Replica, { members }: InitialCluster): Closable {
  let pending = 0;
  const done = (): void => {
    pending--;
  };
  const timer = setInterval(() => {
    const { state, inContact, serving } = replica;
    if (!inContact || !serving || pending > 0) return;
    const records = state.members();
    const unknown = records.filter(({ peerAddress }) => peerAddress === '');
    if (unknown.length === 0) clearInterval(timer);
    for (const { id } of unknown) {
      const address = members.find((member) => member.id === id)?.dialAddress;
      if (address === undefined || isWildcard(address)) continue;
      if (id === replica.member && records.length > 1) continue;
      pending++;
      replica.submit(encodePeerAddressHint(id, address), { applied: done, failed: done });
    }
  }, INTERVAL_MS);
  return {
    close(closed) {
      clearInterval(timer);
      closed();
    },
  };
}

/** ZooKeeper applies an edited server list at a restart. Lockstep does not, so it warns. */
export function warnOfEditedList(settings: Settings, replica: Replica, log: Logger): void {
  const text = settings['initial-cluster'];
  if (!isEnsemble(text)) return;
  const differences = differencesOf(parseCluster(text)!, replica.state.members());
  if (differences.length === 0) return;
  const next = 'Only reconfig and `lockstep member` change the members of a running cluster.';
  log.warn(`The configured servers differ from the cluster's: ${differences.join('; ')}. ${next}`);
}

function differencesOf(
  listed: ReadonlyMap<string, ListedMember>,
  records: readonly MemberRecord[],
): string[] {
  return [...listed].flatMap(([name, { role }]) => {
    const record = records.find((member) => member.name === name);
    if (record === undefined) return [`${name} is not a member`];
    if (record.learner === (role === 'observer')) return [];
    return record.learner
      ? [`${name} is configured as a participant but does not vote`]
      : [`${name} is configured as an observer but votes`];
  });
}
