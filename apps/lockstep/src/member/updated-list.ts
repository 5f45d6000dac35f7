// Playbooks write `--initial-cluster` from their inventory on every run, so it follows the members
// as they come and go. Such a list is accepted, but one that describes another cluster is not.
import type { Replica } from '@lockstep/replica';
import { formatAddress, parseCluster } from '../settings/option-value.ts';
import type { Settings } from '../settings/settings.ts';
import { type InitialCluster, initialClusterOf, isEnsemble } from './initial-cluster.ts';

const RETRY_MS = 250;

/** What can be checked before the member knows the current members. */
export function sharesMember(
  listed: InitialCluster,
  stored: Omit<InitialCluster, 'self'>,
): boolean {
  const isInitial = ({ name, dialAddress }: InitialCluster['self']): boolean =>
    stored.members.some((one) => one.name === name && one.dialAddress === dialAddress);
  return listed.token === stored.token && listed.members.some(isInitial);
}

export interface ListVerdict {
  readonly isRefused: boolean;
  readonly text: string;
}

/** Refuses a list whose non-members are a majority: they could bootstrap a second cluster. */
export function judgeList(
  list: string,
  members: readonly { readonly peerAddress: string }[],
): ListVerdict | undefined {
  const listed = [...parseCluster(list)!];
  const unknown = listed
    .filter(([, address]) => !members.some((one) => one.peerAddress === formatAddress(address)))
    .map(([name, address]) => `${name}=${formatAddress(address)}`);
  if (unknown.length === 0) return undefined;
  const isRefused = 2 * unknown.length > listed.length;
  const remedy = isRefused
    ? 'They could form a second cluster. Add them one by one first, or use an empty --data-dir.'
    : 'The list adds no member to an existing cluster.';
  const text = `--initial-cluster lists ${unknown.join(', ')}, which this cluster lacks. ${remedy}`;
  return { isRefused, text };
}

/** Call it before the start gate's first read, so that a refused member serves no client. */
export function checkUpdatedList(
  settings: Settings,
  initial: InitialCluster,
  replica: Replica,
  report: (verdict: ListVerdict) => void,
): void {
  const list = settings['initial-cluster'];
  const joins = settings['initial-cluster-state'] === 'existing' || initial.ids !== undefined;
  if (list === '' || joins || isEnsemble(list)) return;
  if (initialClusterOf(settings).clusterId === initial.clusterId) return;
  const ask = (): void =>
    replica.readIndex({
      reached() {
        const verdict = judgeList(list, replica.state.members());
        if (verdict !== undefined) report(verdict);
      },
      failed({ code }) {
        if (code !== 'STOPPING') setTimeout(ask, RETRY_MS);
      },
    });
  ask();
}
