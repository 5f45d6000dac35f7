import { createHash } from 'node:crypto';
import { LockstepError, type MemberId, type Revision } from '@lockstep/model';
import type { Configuration } from '@lockstep/raft';
import {
  formatAddress,
  isLoopback,
  isWildcard,
  parseAddress,
  parseCluster,
} from '../settings/option-value.ts';
import { ownPeerListener, type Settings } from '../settings/settings.ts';

/** An initial member of a new cluster, identical on all members, or a member of a joined one. */
export interface InitialMember {
  readonly id: MemberId;
  readonly name: string;
  readonly etcdId: bigint;
  /** The address in the member's record. It is '' in an ensemble; see `isEnsemble`. */
  readonly peerAddress: string;
  /** The address in this member's own list. */
  readonly dialAddress: string;
  readonly observer: boolean;
}

export interface InitialCluster {
  readonly clusterId: bigint;
  /** Sorted by name. At bootstrap, this order gives the ids 1, 2, 3 … */
  readonly members: readonly InitialMember[];
  readonly self: InitialMember;
  /** Members as `name=host:port`, in order of id, separated by commas. */
  readonly text: string;
  readonly token: string;
  /** The members' ids in the order of `text`. Set after a join, restore or recovery. */
  readonly ids?: readonly MemberId[];
  /** The revision floor of a cluster that is being bootstrapped, if it has one. */
  readonly floor?: Revision | undefined;
}

/** The token prefix of a cluster that `lockstep recover` created. */
export const RECOVERED_TOKEN = 'recovered-';

/**
 * A list that gives roles, as one made from zoo.cfg does, is that of a ZooKeeper ensemble. Each
 * server there has its own list and may spell any address differently, so the identity and the
 * bootstrap state of the cluster come from the names and roles alone.
 */
export function isEnsemble(text: string): boolean {
  return [...(parseCluster(text)?.values() ?? [])].some(({ role }) => role !== undefined);
}

/**
 * SRV records give addresses, but no names. So that all members bootstrap the same state, they are
 * listed under placeholders. Each member replaces its own with its --name when it joins.
 */
export const discoveredList = (addresses: readonly string[]): string =>
  [...new Set(addresses)]
    .sort()
    .map((address, i) => `discovered:${i + 1}=${address}`)
    .join(',');

/** No --name can have a colon. */
export const isDiscovered = (text: string): boolean => text.startsWith('discovered:');

/** First 64 bits of a digest; never 0, which clients take for "none". */
function hash64(...parts: readonly string[]): bigint {
  const digest = createHash('sha256').update(parts.join('\n')).digest();
  return digest.readBigUInt64BE(0) || 1n;
}

/**
 * Parses `--initial-cluster` and the token. Without the flag, this is the only member. Throws
 * INVALID_OPTION if the list lacks this member or has an unreachable address such as 0.0.0.0.
 */
export function initialClusterOf(settings: Settings): InitialCluster {
  const { name } = settings;
  const text = settings['initial-cluster']
    ? settings['initial-cluster'].replace(/(?<=^[^,=]+=)[^,]+$/, orLoopback)
    : `${name}=${alonePeerAddress(settings)}`;
  const initial = parseInitialCluster(text, settings['initial-cluster-token'], name);
  const { members } = initial;
  const own = members.find(({ dialAddress }) => dialAddress === settings['advertise-peer']);
  const self = isDiscovered(text) && own !== undefined ? { ...own, name } : initial.self;
  if (self === undefined) {
    const names = members.map((member) => member.name).join(', ');
    throw new LockstepError('INVALID_OPTION', '--name', `'${name}'`, `the cluster has ${names}`);
  }
  const nowhere = members.find((member) => isWildcard(member.peerAddress));
  if (nowhere !== undefined) {
    const given = `'${nowhere.name}=${nowhere.peerAddress}'`;
    throw new LockstepError('INVALID_OPTION', '--initial-cluster', given, REACHABLE);
  }
  if (members.every(({ observer }) => observer)) {
    const why = 'at least one member must be a participant';
    throw new LockstepError('INVALID_OPTION', '--initial-cluster', `'${text}'`, why);
  }
  return { ...initial, self };
}

/** Parses initial members written as `name=host:port,…`. `self` is the member called `name`. */
export function parseInitialCluster(
  text: string,
  token: string,
  name: string,
  ids?: readonly MemberId[],
): Omit<InitialCluster, 'self'> & { readonly self: InitialMember | undefined } {
  const addresses = [...(parseCluster(text) ?? [])].sort(([a], [b]) => (a < b ? -1 : 1));
  const ensemble = isEnsemble(text);
  const listed = addresses.map(([member, address]) => {
    const role = ensemble ? `:${address.role ?? 'participant'}` : '';
    return `${member}=${formatAddress(address)}${role}`;
  });
  const identities = ensemble
    ? addresses.map(([member, { role = 'participant' }]) => `${member}=${role}`)
    : listed;
  const clusterId = hash64(token, ...identities);
  const members = addresses.map(([member, address], i) => ({
    id: ids?.[i] ?? i + 1,
    name: member,
    etcdId: hash64(token, identities[i]!),
    peerAddress: ensemble ? '' : formatAddress(address),
    dialAddress: formatAddress(address),
    observer: address.role === 'observer',
  }));
  const self = members.find((member) => member.name === name);
  const joined = ids === undefined ? {} : { ids };
  return { clusterId, members, self, text: listed.join(','), token, ...joined };
}

/** An ensemble bootstrapped without roles: identified by addresses, and every server votes. */
export function withoutRoles({ members, token, self }: InitialCluster): InitialCluster {
  const text = members.map(({ name, dialAddress }) => `${name}=${dialAddress}`).join(',');
  const initial = parseInitialCluster(text, token, self.name);
  return { ...initial, self: initial.self! };
}

/** As in ZooKeeper, a member of an ensemble connects to the addresses that it was started with. */
export function withOwnAddresses(initial: InitialCluster, settings: Settings): InitialCluster {
  const text = settings['initial-cluster'];
  if (!isEnsemble(text)) return initial;
  const listed = parseCluster(text)!;
  const moved = (member: InitialMember): InitialMember => {
    const address = listed.get(member.name);
    return address === undefined ? member : { ...member, dialAddress: formatAddress(address) };
  };
  return { ...initial, members: initial.members.map(moved), self: moved(initial.self) };
}

/** The Raft configuration that these members begin with. */
export function configurationOf(members: readonly InitialMember[]): Configuration {
  const ids = (observers: boolean): MemberId[] =>
    members.filter(({ observer }) => observer === observers).map(({ id }) => id);
  const [voters, learners] = [ids(false), ids(true)];
  return { voters, votersOutgoing: [], learners, learnersNext: [], autoLeave: false };
}

const givenPeerAddress = (settings: Settings): string =>
  settings['advertise-peer'] || ownPeerListener(settings);

const givenPeerFlag = (settings: Settings): string =>
  settings['advertise-peer'] === '' ? '--listen-peer' : '--advertise-peer';

/** `0.0.0.0` is never published, even by the only member of a cluster. */
function alonePeerAddress(settings: Settings): string {
  const address = orLoopback(givenPeerAddress(settings));
  if (!isWildcard(address)) return address;
  throw new LockstepError('INVALID_OPTION', givenPeerFlag(settings), `'${address}'`, REACHABLE);
}

const isWildcardUrl = (text: string): boolean => text.includes('://') && isWildcard(text);

/** etcd lets a sole member have a wildcard URL, and a connection to that goes to loopback. */
const orLoopback = (text: string): string =>
  isWildcardUrl(text) ? `127.0.0.1:${parseAddress(text)!.port}` : text;

const REACHABLE = 'name the address at which others reach this member with --advertise-peer';

/** One warning for each flag that the existing data directory overrides. */
export function overruledFlags(
  settings: Settings,
  { self, token, ids }: InitialCluster,
  known = self.peerAddress,
): string[] {
  const lines: string[] = [];
  const address = givenPeerAddress(settings);
  const parsed = parseAddress(address);
  const given = parsed === undefined ? address : formatAddress(parsed);
  if (!isWildcard(given) && given !== known && !isEnsemble(settings['initial-cluster'])) {
    const flag = givenPeerFlag(settings);
    lines.push(`${flag} is ${given}, but the cluster knows this member at ${known}`);
  }
  if (isWildcardUrl(address) && isLoopback(known)) {
    lines.push(
      `The cluster knows this member at ${known}. Before you add a member on another machine, ` +
        `run \`lockstep member update ${self.name} --peer HOST:PORT\`.`,
    );
  }
  // A joined member has its cluster's token, and a recovered cluster has a generated one.
  if (token.startsWith(RECOVERED_TOKEN)) {
    const ignored = '--initial-cluster describes the old cluster and is ignored';
    if (settings['initial-cluster'] !== '') {
      lines.push(`this member was recovered into a new cluster: ${ignored}`);
    }
  } else if (ids === undefined && settings['initial-cluster-token'] !== token) {
    lines.push(`--initial-cluster-token differs from the data directory's token '${token}'`);
  }
  return lines;
}

export const hex64 = (id: bigint): string => id.toString(16).padStart(16, '0');
