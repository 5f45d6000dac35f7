// The cluster's members as ZooKeeper servers. The member records say who is a member and who
// votes. Ids, election ports and client addresses come from the line that `reconfig` stored in
// the record, or else from this member's zoo.cfg.
import type { MemberRecord, StateReader } from '@lockstep/state-machine';
import {
  formatServerLine,
  isWildcard,
  parseServer,
  parseServerLine,
  type ServerLine,
  serverIdOfName,
} from '../wire/server-line.ts';

/** The node under which clients find the members. */
export const CONFIG_PATH = '/zookeeper/config';

/** What this member's zoo.cfg says about the servers. */
export interface Ensemble {
  readonly servers: readonly ServerLine[];
  /** Whether a single server is standalone, and not an ensemble of one. */
  readonly standaloneEnabled: boolean;
}

export const NO_ENSEMBLE: Ensemble = { servers: [], standaloneEnabled: true };

export interface EnsembleServer extends ServerLine {
  readonly member: MemberRecord;
}

/** All members, in ascending order of server id. */
export function serversOf(reader: StateReader, ensemble: Ensemble = NO_ENSEMBLE): EnsembleServer[] {
  const members = reader.members();
  const ids = serverIds(members);
  const lines = members.map(
    (member) => storedLine(member) ?? ensemble.servers.find(({ id }) => id === ids.get(member)),
  );
  // Curator would drop the members that have no line from its connect string.
  const showsClients = !lines.includes(undefined);
  const servers = members.map((member, i): EnsembleServer => {
    const line = lines[i];
    return {
      member,
      id: ids.get(member)!,
      peer: peerOf(member, line),
      electionPort: line?.electionPort,
      observer: member.learner,
      client: showsClients ? line?.client : undefined,
    };
  });
  return servers.sort((a, b) => (a.id < b.id ? -1 : 1));
}

const storedLine = ({ zookeeperServer }: MemberRecord): ServerLine | undefined =>
  zookeeperServer === undefined ? undefined : parseServerLine(zookeeperServer);

/** Prefers the id from `reconfig`, then the one in the name, then a free one from the member id. */
function serverIds(members: readonly MemberRecord[]): Map<MemberRecord, bigint> {
  const ids = new Map<MemberRecord, bigint>();
  const taken = new Set<bigint>();
  const assign = (idOf: (member: MemberRecord) => bigint | undefined): void => {
    for (const member of members) {
      const id = ids.has(member) ? undefined : idOf(member);
      if (id === undefined || taken.has(id)) continue;
      ids.set(member, id);
      taken.add(id);
    }
  };
  assign((member) => storedLine(member)?.id);
  assign(({ name }) => serverIdOfName(name));
  assign(({ id }) => BigInt(id));
  assign((member) => {
    let id = BigInt(member.id);
    while (taken.has(id)) id++;
    return id;
  });
  return ids;
}

/** The address that this member connects to: its own zoo.cfg takes precedence over a hint. */
function peerOf(member: MemberRecord, line: ServerLine | undefined): ServerLine['peer'] {
  const recorded = parseServer(0n, member.peerAddress)?.peer;
  if (member.peerAddressIsHint && line !== undefined && !isWildcard(line.peer)) return line.peer;
  return recorded ?? line?.peer ?? { host: '0.0.0.0', port: 0 };
}

/** Lines of all members; none in a standalone server. */
export function memberLines(reader: StateReader, ensemble: Ensemble = NO_ENSEMBLE): string[] {
  if (reader.members().length <= 1 && ensemble.standaloneEnabled) return [];
  return serversOf(reader, ensemble).map(formatServerLine);
}

/**
 * The version that a conditional `reconfig` must match. The upper half counts the members added and
 * removed, because clients ignore a version that is not higher than their last. The lower half is
 * an FNV-1a hash of replicated data only, so members with different zoo.cfg files agree on it.
 */
export function configVersion(reader: StateReader): number {
  const members = reader.members();
  const facts = [...serverIds(members)].map(([member, id]) => {
    const { learner, peerAddress, peerAddressIsHint, zookeeperServer } = member;
    return [id, learner, peerAddressIsHint ? '' : peerAddress, zookeeperServer].join(' ');
  });
  let hash = 0x811c9dc5;
  for (const char of facts.join('\n')) {
    hash = Math.imul(hash ^ char.charCodeAt(0), 0x01000193) >>> 0;
  }
  const removed = reader.lastMember - members.length;
  return (reader.lastMember + removed) * 2 ** 32 + hash;
}

/** Data of `/zookeeper/config`. */
export function configText(reader: StateReader, ensemble: Ensemble = NO_ENSEMBLE): string {
  const lines = memberLines(reader, ensemble);
  if (lines.length === 0) return '';
  return [...lines, `version=${configVersion(reader).toString(16)}`].join('\n');
}
