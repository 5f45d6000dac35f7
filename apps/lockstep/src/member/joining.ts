import type { Credentials } from '@lockstep/listener';
import { LockstepError, type MemberId } from '@lockstep/model';
import { formatAddress, parseCluster } from '../settings/option-value.ts';
import type { Settings } from '../settings/settings.ts';
import {
  type Formation,
  type FoundingMember,
  formationFrom,
  formationOf,
  hex64,
  isEnsemble,
  withOwnAddresses,
  withoutRoles,
} from './formation.ts';
import { askPeers, type ClusterDescription, type DescribedMember } from './introduction.ts';

/** A joining member asks this many times, once a second, before it gives up. */
const ASKS_MAX = 30;

/**
 * Decides whether a new data directory bootstraps a cluster or joins one. It bootstraps only if no
 * reachable peer contradicts that. Throws INVALID_OPTION and the errors of `joiningFrom` and
 * `formingRefusal`.
 */
export async function formOrJoin(
  settings: Settings,
  say: (text: string) => void,
  credentials?: Credentials,
): Promise<Formation> {
  const formation = formationOf(settings);
  const { members, self } = formation;
  const others = members.filter(({ id }) => id !== self.id).map((member) => member.dialAddress);
  if (isEnsemble(formation.text)) {
    return enterEnsemble(settings, formation, say, () => askPeers(others, credentials));
  }
  if (settings['initial-cluster-state'] === 'new') {
    const refusal = formingRefusal(formation, await askPeers(others, credentials));
    if (refusal !== undefined) throw refusal;
    return formation;
  }
  for (let asked = 0; asked < ASKS_MAX; asked++) {
    const [description] = newestFirst(await askPeers(others, credentials));
    if (description?.refusal !== undefined) say(refusedText(self, description.refusal));
    if (description !== undefined) return joiningFrom(settings, formation, description);
    if (asked === 0) say(`${self.name} is joining a cluster: waiting for ${others.join(' or ')}`);
    await new Promise((resolve) => setTimeout(resolve, 1000));
  }
  throw new LockstepError('NO_PEER_ANSWERS', others.join(', ') || "'--initial-cluster'");
}

const refusedText = ({ name }: FoundingMember, refusal: string): string =>
  `The cluster does not take ${name} for a member. Once it is added, ${refusal}.`;

/**
 * As in ZooKeeper, a new server starts with a list of the present servers and itself, and waits
 * until `reconfig` adds it. A server that reaches no peer is an initial member.
 */
async function enterEnsemble(
  settings: Settings,
  formation: Formation,
  say: (text: string) => void,
  ask: () => Promise<ClusterDescription[]>,
): Promise<Formation> {
  let exists = settings['initial-cluster-state'] === 'existing';
  for (let asked = 0; ; asked++) {
    const descriptions = newestFirst(await ask());
    const [newest] = descriptions;
    if (newest === undefined && !exists) return formation;
    exists = true;
    const entered = newest && placeInEnsemble(settings, formation, newest, descriptions);
    if (entered !== undefined) return entered;
    if (asked % ASKS_MAX === 0) {
      if (newest?.refusal !== undefined) say(refusedText(formation.self, newest.refusal));
      const cluster = newest?.members.map(({ name }) => name).join(', ') || othersOf(settings);
      const { name } = formation.self;
      const waits = `${name} waits until reconfig adds it to ${cluster}`;
      say(`${waits}. Initial members must all list the same server ids and roles.`);
    }
    await new Promise((resolve) => setTimeout(resolve, 1000));
  }
}

/** Undefined until this member has been added to the cluster. */
export function placeInEnsemble(
  settings: Settings,
  formation: Formation,
  newest: ClusterDescription,
  descriptions: readonly ClusterDescription[] = [newest],
): Formation | undefined {
  const place = placeOf(formation.self, newest);
  if (place === undefined) return undefined;
  const isBound = ({ cluster, members }: ClusterDescription): boolean =>
    cluster === newest.cluster &&
    members.some(({ id, dataDirectory }) => id === place.id && dataDirectory !== '');
  if (descriptions.some(isBound)) throw new LockstepError('MEMBER_HAS_OTHER_DIRECTORY');
  const initial = [formation, withoutRoles(formation)].find(
    ({ clusterId, self }) => hex64(clusterId) === newest.cluster && self.id === place.id,
  );
  return initial ?? withOwnAddresses(joiningFrom(settings, formation, newest), settings);
}

/** `reconfig` adds a member under its name, and `member add` by its address only. */
function placeOf(
  self: FoundingMember,
  { members }: ClusterDescription,
): DescribedMember | undefined {
  const named =
    self.peerAddress === '' ? members.find(({ name }) => name === self.name) : undefined;
  return named ?? members.find(({ peerAddress }) => peerAddress === self.dialAddress);
}

/** Ids and the list of removed members only grow, so a higher sum is a newer description. */
function newestFirst(descriptions: readonly ClusterDescription[]): ClusterDescription[] {
  const knows = ({ members, removed, refusal }: ClusterDescription): number =>
    refusal === undefined
      ? Math.max(0, ...members.map(({ id }) => id), ...removed) + removed.length
      : 0;
  return [...descriptions].sort((a, b) => knows(b) - knows(a));
}

/** Refuses a bootstrap if a peer's description shows that the cluster already exists. */
export function formingRefusal(
  { clusterId, self, members }: Formation,
  descriptions: readonly ClusterDescription[],
): LockstepError | undefined {
  const cluster = hex64(clusterId);
  for (const description of descriptions) {
    if (description.cluster !== cluster) {
      const others = members.filter(({ id }) => id !== self.id).map(({ name }) => name);
      return new LockstepError('CLUSTER_EXISTS', others.join(' or '), description.cluster);
    }
    const verdict = standingRefusal(description, self.id, '');
    if (verdict !== undefined) return verdict;
  }
  return undefined;
}

/**
 * Refuses a member that, according to a peer, was removed or is bound to another data directory.
 * The latter means that its original directory was lost.
 */
export function standingRefusal(
  { members, removed }: ClusterDescription,
  member: MemberId,
  dataDirectory: string,
): LockstepError | undefined {
  if (removed.includes(member)) return new LockstepError('MEMBER_REMOVED');
  const record = members.find(({ id }) => id === member);
  const bound = record?.dataDirectory ?? '';
  if (bound === '' || bound === dataDirectory) return undefined;
  return new LockstepError('MEMBER_HAS_OTHER_DIRECTORY');
}

/** Joins as the member that `member add` created, found by its peer address. */
export function joiningFrom(
  settings: Settings,
  { self, members: listed }: Formation,
  description: ClusterDescription,
): Formation {
  const { cluster, token, members } = description;
  const place = placeOf(self, description);
  if (place === undefined) {
    const [name, address] = [self.name, self.dialAddress];
    throw new LockstepError('NOT_ADDED', othersOf(settings), address, name, address);
  }
  if (place.dataDirectory !== '') throw new LockstepError('MEMBER_HAS_OTHER_DIRECTORY');
  const listedAt = (name: string): string =>
    listed.find((member) => member.name === name)?.dialAddress ?? '';
  // Skip other members that have not started yet: they have no name.
  const named = members
    .map(({ id, name, peerAddress }) => ({ id, peerAddress, name: id === place.id ? '' : name }))
    .map((member) => (member.id === place.id ? { ...member, name: self.name } : member))
    .map((member) => ({ ...member, peerAddress: member.peerAddress || listedAt(member.name) }))
    .filter(({ name, peerAddress }) => name !== '' && peerAddress !== '')
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  const text = named.map(({ name, peerAddress }) => `${name}=${peerAddress}`).join(',');
  const ids = named.map(({ id }) => id);
  return joinedFormation(text, token, self.name, ids, cluster);
}

/** Rebuilds the `Formation` of a joined member from what its data directory stores. */
export function joinedFormation(
  text: string,
  token: string,
  name: string,
  ids: readonly MemberId[],
  cluster: string,
): Formation {
  const { self, ...known } = formationFrom(text, token, name, ids);
  if (self === undefined) {
    throw new LockstepError('INVALID_OPTION', '--name', `'${name}'`, `another member has it`);
  }
  return { ...known, self, clusterId: BigInt(`0x${cluster}`) };
}

function othersOf(settings: Settings): string {
  const listed = [...(parseCluster(settings['initial-cluster']) ?? [])];
  const others = listed.filter(([name]) => name !== settings.name);
  return others.map(([, address]) => formatAddress(address)).join(', ');
}
