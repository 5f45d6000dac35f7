import { LockstepError, type MemberId, type Revision } from '@lockstep/model';
import { formatAddress, parseCluster } from '../settings/option-value.ts';
import type { Security } from '../settings/security.ts';
import type { Settings } from '../settings/settings.ts';
import type { BootstrapGate } from './bootstrap-gate.ts';
import {
  hex64,
  type InitialCluster,
  type InitialMember,
  initialClusterOf,
  isEnsemble,
  parseInitialCluster,
  withOwnAddresses,
  withoutRoles,
} from './initial-cluster.ts';
import { askPeers, type ClusterDescription, type DescribedMember } from './introduction.ts';
import { clockFloor } from './revision-floor.ts';
import { refuseUnknownToken } from './token-check.ts';

/** A joining member asks this many times, once a second, before it gives up. */
const ASKS_MAX = 30;

/**
 * Decides whether a new data directory bootstraps a cluster or joins one. It bootstraps only if no
 * reachable peer contradicts that, and a peer or the gate allows it. Undefined means "not yet".
 * Throws INVALID_OPTION and the errors of `joiningFrom`, `bootstrapRefusal` and the gate.
 */
export async function bootstrapOrJoin(
  settings: Settings,
  say: (text: string) => void,
  gate: BootstrapGate,
  { peers, adminToken }: Partial<Security>,
): Promise<InitialCluster | undefined> {
  let latest: ClusterDescription[] = [];
  const initial = await decide(settings, say, gate, async (addresses) => {
    latest = await askPeers(addresses, peers);
    return latest;
  });
  if (initial !== undefined) refuseUnknownToken(adminToken, latest);
  return initial;
}

async function decide(
  settings: Settings,
  say: (text: string) => void,
  gate: BootstrapGate,
  ask: (addresses: readonly string[]) => Promise<ClusterDescription[]>,
): Promise<InitialCluster | undefined> {
  const initial = initialClusterOf(settings);
  const { members, self } = initial;
  const others = members.filter(({ id }) => id !== self.id).map((member) => member.dialAddress);
  async function asFirst(): Promise<InitialCluster | undefined> {
    if (!(await gate.isOpen())) return undefined;
    if (gate.floor !== undefined) say(formingText(settings));
    return { ...initial, floor: gate.floor };
  }
  if (isEnsemble(initial.text)) {
    return (await enterEnsemble(settings, initial, say, () => ask(others))) ?? asFirst();
  }
  if (settings['initial-cluster-state'] === 'new') {
    const descriptions = await ask(others);
    const refusal = bootstrapRefusal(initial, descriptions);
    if (refusal !== undefined) throw refusal;
    const peer = descriptions.find((one) => one.members.some(({ id }) => id === self.id));
    return peer === undefined
      ? asFirst()
      : { ...initial, floor: gate.floor ?? floorBeside(peer, settings) };
  }
  const noAnswer = new LockstepError('NO_PEER_ANSWERS', others.join(', ') || "'--initial-cluster'");
  if (settings['manual-bootstrap'] === 'true') {
    const [description] = newestFirst(await ask(others));
    if (description?.refusal !== undefined) gate.warnOnce(refusedText(self, description.refusal));
    try {
      if (description === undefined) throw noAnswer;
      return joiningFrom(settings, initial, description);
    } catch (error) {
      if (!(error instanceof LockstepError) || error.code === 'INVALID_OPTION') throw error;
      gate.waitToJoin(error);
      return undefined;
    }
  }
  for (let asked = 0; asked < ASKS_MAX; asked++) {
    const [description] = newestFirst(await ask(others));
    if (description?.refusal !== undefined) say(refusedText(self, description.refusal));
    if (description !== undefined) return joiningFrom(settings, initial, description);
    if (asked === 0) say(`${self.name} is joining a cluster: waiting for ${others.join(' or ')}`);
    await new Promise((resolve) => setTimeout(resolve, 1000));
  }
  throw noAnswer;
}

const formingText = ({ name, 'data-dir': path }: Settings): string =>
  `${name} has no data in ${path}, and forms a new cluster, whose tokens start from the clock. ` +
  'If it has run before, its volume is lost or not mounted: stop it, and see ' +
  'docs/operations/recovery.md.';

/** Any initial member may become the first leader, which commits the floor. */
const floorBeside = (peer: ClusterDescription, settings: Settings): Revision | undefined =>
  peer.floor ?? (settings['count-from-one'] === 'true' ? undefined : clockFloor().revision);

const refusedText = ({ name }: InitialMember, refusal: string): string =>
  `The cluster does not take ${name} for a member. Once it is added, ${refusal}.`;

/**
 * As in ZooKeeper, a new server starts with a list of the present servers and itself, and waits
 * until `reconfig` adds it. Undefined for a server that reaches no peer: an initial member.
 */
async function enterEnsemble(
  settings: Settings,
  initial: InitialCluster,
  say: (text: string) => void,
  ask: () => Promise<ClusterDescription[]>,
): Promise<InitialCluster | undefined> {
  let exists = settings['initial-cluster-state'] === 'existing';
  for (let asked = 0; ; asked++) {
    const descriptions = newestFirst(await ask());
    const [newest] = descriptions;
    if (newest === undefined && !exists) return undefined;
    exists = true;
    const entered = newest && entryIntoEnsemble(settings, initial, newest, descriptions);
    if (entered !== undefined) return entered;
    if (asked % ASKS_MAX === 0) {
      if (newest?.refusal !== undefined) say(refusedText(initial.self, newest.refusal));
      const cluster = newest?.members.map(({ name }) => name).join(', ') || othersOf(settings);
      const { name } = initial.self;
      const waits = `${name} waits until reconfig adds it to ${cluster}`;
      say(`${waits}. Initial members must all list the same server ids and roles.`);
    }
    await new Promise((resolve) => setTimeout(resolve, 1000));
  }
}

/** Undefined until this member has been added to the cluster. */
export function entryIntoEnsemble(
  settings: Settings,
  initial: InitialCluster,
  newest: ClusterDescription,
  descriptions: readonly ClusterDescription[] = [newest],
): InitialCluster | undefined {
  const record = recordOf(initial.self, newest);
  if (record === undefined) return undefined;
  const isBound = ({ cluster, members }: ClusterDescription): boolean =>
    cluster === newest.cluster &&
    members.some(({ id, dataDirectory }) => id === record.id && dataDirectory !== '');
  if (descriptions.some(isBound)) throw new LockstepError('MEMBER_HAS_OTHER_DIRECTORY');
  const own = [initial, withoutRoles(initial)].find(
    ({ clusterId, self }) => hex64(clusterId) === newest.cluster && self.id === record.id,
  );
  if (own !== undefined) return { ...own, floor: floorBeside(newest, settings) };
  return withOwnAddresses(joiningFrom(settings, initial, newest), settings);
}

/** `reconfig` adds a member under its name, and `member add` by its address only. */
function recordOf(
  self: InitialMember,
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
export function bootstrapRefusal(
  { clusterId, self, members }: InitialCluster,
  descriptions: readonly ClusterDescription[],
): LockstepError | undefined {
  const cluster = hex64(clusterId);
  for (const description of descriptions) {
    if (description.cluster !== cluster) {
      const others = members.filter(({ id }) => id !== self.id).map(({ name }) => name);
      return new LockstepError('CLUSTER_EXISTS', others.join(' or '), description.cluster);
    }
    const verdict = membershipRefusal(description, self.id, '');
    if (verdict !== undefined) return verdict;
  }
  return undefined;
}

/**
 * Refuses a member that, according to a peer, was removed or is bound to another data directory.
 * The latter means that its original directory was lost.
 */
export function membershipRefusal(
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
  { self, members: listed }: InitialCluster,
  description: ClusterDescription,
): InitialCluster {
  const { cluster, token, members } = description;
  const record = recordOf(self, description);
  if (record === undefined) {
    const [name, address] = [self.name, self.dialAddress];
    throw new LockstepError('NOT_ADDED', othersOf(settings), address, name, address);
  }
  if (record.dataDirectory !== '') throw new LockstepError('MEMBER_HAS_OTHER_DIRECTORY');
  const listedAt = (name: string): string =>
    listed.find((member) => member.name === name)?.dialAddress ?? '';
  // Skip other members that have not started yet: they have no name.
  const named = members
    .map(({ id, name, peerAddress }) => ({ id, peerAddress, name: id === record.id ? '' : name }))
    .map((member) => (member.id === record.id ? { ...member, name: self.name } : member))
    .map((member) => ({ ...member, peerAddress: member.peerAddress || listedAt(member.name) }))
    .filter(({ name, peerAddress }) => name !== '' && peerAddress !== '')
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  const text = named.map(({ name, peerAddress }) => `${name}=${peerAddress}`).join(',');
  const ids = named.map(({ id }) => id);
  return joinedCluster(text, token, self.name, ids, cluster);
}

/** Rebuilds the `InitialCluster` of a joined member from what its data directory stores. */
export function joinedCluster(
  text: string,
  token: string,
  name: string,
  ids: readonly MemberId[],
  cluster: string,
): InitialCluster {
  const { self, ...known } = parseInitialCluster(text, token, name, ids);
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
