import { utf8Text } from '@lockstep/model';
import { isPeerAddress, type MembershipChange } from '@lockstep/replica';
import type { Ensemble, EnsembleServer } from '../state/cluster-config.ts';
import {
  formatHostPort,
  formatServerLine,
  isWildcard,
  parseServerId,
  parseServerLine,
  type ServerLine,
} from '../wire/server-line.ts';
import type { ReconfigRequest } from './codec.ts';

/**
 * The membership changes that a `reconfig` asks for, in a safe order: servers that gain a vote come
 * before those that lose one. Undefined when the request is malformed.
 */
export function planReconfig(
  request: ReconfigRequest,
  present: readonly EnsembleServer[],
  ensemble: Ensemble,
  newEtcdId: () => bigint,
): MembershipChange[] | undefined {
  const wanted = wantedServers(request, present);
  if (wanted === undefined || !isSound([...wanted.values()], present, ensemble)) return undefined;
  const changes = [...wanted.values()].flatMap((line) => changesTo(line, present, newEtcdId));
  const addresses = new Set([...wanted.values()].map(({ peer }) => formatHostPort(peer)));
  const leaving = present.filter(({ id }) => !wanted.has(id));
  const isInTheWay = ({ peer }: EnsembleServer): boolean => addresses.has(formatHostPort(peer));
  const removal = ({ member }: EnsembleServer): MembershipChange => ({
    kind: 'remove',
    member: member.id,
  });
  return [
    ...leaving.filter(isInTheWay).map(removal),
    ...changes.filter(({ kind }) => kind !== 'demote'),
    ...changes.filter(({ kind }) => kind === 'demote'),
    ...leaving.filter((server) => !isInTheWay(server)).map(removal),
  ];
}

const partsOf = (bytes: string, separator: RegExp): string[] =>
  utf8Text(Buffer.from(bytes, 'latin1'))
    .split(separator)
    .map((part) => part.trim())
    .filter((part) => part !== '');

/** The servers after the change, by id. */
function wantedServers(
  { members, joining, leaving }: ReconfigRequest,
  present: readonly EnsembleServer[],
): Map<bigint, ServerLine> | undefined {
  const isIncremental = members === '';
  const wanted = new Map<bigint, ServerLine>();
  if (isIncremental) {
    for (const server of present) wanted.set(server.id, server);
    for (const id of partsOf(leaving, /,/).map(parseServerId)) {
      if (id === undefined) return undefined;
      wanted.delete(id);
    }
  }
  const lines = isIncremental
    ? partsOf(joining, /,/)
    : partsOf(members, /[,\r\n]/).filter((line) => !/^([#!]|version\s*=)/.test(line));
  for (const line of lines.map(parseServerLine)) {
    if (line?.electionPort === undefined || line.electionPort === line.peer.port) return undefined;
    if (isIncremental && line.client === undefined) return undefined;
    // A server's own `/zookeeper/config` may name it by the address that it listens on.
    const known = isWildcard(line.peer) ? present.find(({ id }) => id === line.id) : line;
    if (known === undefined || !canBePublished(line)) return undefined;
    wanted.set(line.id, { ...line, peer: known.peer });
  }
  return wanted;
}

const canBePublished = ({ peer, client }: ServerLine): boolean =>
  [peer, client ?? peer].every((address) => isPeerAddress(formatHostPort(address)));

function isSound(
  wanted: readonly ServerLine[],
  present: readonly EnsembleServer[],
  { servers, standaloneEnabled }: Ensemble,
): boolean {
  const addresses = wanted.filter(({ peer }) => !isWildcard(peer)).map(({ peer }) => peer);
  if (new Set(addresses.map(formatHostPort)).size < addresses.length) return false;
  const voters = (lines: readonly ServerLine[]) => lines.filter((line) => !line.observer).length;
  // As in ZooKeeper, an ensemble shrinks to one voter only with standaloneEnabled=false.
  const least = servers.length > 0 && standaloneEnabled ? Math.min(2, voters(present)) : 1;
  return voters(wanted) >= least;
}

/** Returns no changes for a server that already matches the line. */
function changesTo(
  line: ServerLine,
  present: readonly EnsembleServer[],
  newEtcdId: () => bigint,
): MembershipChange[] {
  const zookeeperServer = formatServerLine(line);
  const peerAddress = formatHostPort(line.peer);
  const known = present.find(({ id }) => id === line.id);
  if (known === undefined) {
    const isNameTaken = present.some(({ member }) => member.name === `n${line.id}`);
    const added = { name: isNameTaken ? '' : `n${line.id}`, peerAddress, zookeeperServer };
    return [{ kind: 'add', etcdId: newEtcdId(), learner: line.observer, ...added }];
  }
  if (formatServerLine(known) === zookeeperServer) return [];
  const member = known.member.id;
  const changes: MembershipChange[] = [];
  if (formatHostPort(known.peer) !== peerAddress) {
    changes.push({ kind: 'update', member, peerAddress });
  }
  if (known.observer === line.observer) changes.push({ kind: 'describe', member, zookeeperServer });
  else changes.push({ kind: line.observer ? 'demote' : 'promote', member, zookeeperServer });
  return changes;
}
