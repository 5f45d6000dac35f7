import type { MemberId } from '@lockstep/model';
import type { MemberRecord, StateReader } from '@lockstep/state-machine';

/** The node under which clients find the members. */
export const CONFIG_PATH = '/zookeeper/config';

/** A member as ZooKeeper writes it: `server.3=host:2380:2380:participant;host:2181`. */
function lineOf({ id, peerAddress, addresses, learner }: MemberRecord): string {
  // One port serves what ZooKeeper spreads over two.
  const port = peerAddress.slice(peerAddress.lastIndexOf(':') + 1);
  const client = addresses.zookeeper === undefined ? '' : `;${addresses.zookeeper}`;
  const role = learner ? 'observer' : 'participant';
  return `server.${id}=${peerAddress}:${port}:${role}${client}`;
}

/** Lines of all members; none while there is only one, as in a standalone ZooKeeper. */
export function memberLines(reader: StateReader): string[] {
  const members = reader.members();
  return members.length <= 1 ? [] : members.map(lineOf);
}

/**
 * Names a configuration, so that a change can be made on condition that it is still that one. A
 * hash of the lines (FNV-1a): the members have no counter of their own.
 */
export function configVersion(reader: StateReader): number {
  let hash = 0x811c9dc5;
  for (const char of memberLines(reader).join('\n')) {
    hash = Math.imul(hash ^ char.charCodeAt(0), 0x01000193) >>> 0;
  }
  return hash;
}

/** Data of `/zookeeper/config`. Curator takes the client addresses in it for its connect string. */
export function configText(reader: StateReader): string {
  const lines = memberLines(reader);
  if (lines.length === 0) return '';
  return [...lines, `version=${configVersion(reader).toString(16)}`].join('\n');
}

/** A member to be, as an operator writes it to `reconfig`. */
export interface ServerLine {
  readonly id: MemberId;
  readonly peerAddress: string;
  readonly learner: boolean;
}

/** `server.3=host:2888:3888:participant;2181`; what is behind the first port may be missing. */
const SERVER = /^server\.(\d{1,9})=(\[[^\]]+\]|[^:;\s]+):(\d{1,5})(?::\d+)?(?::(\w+))?(?:;.*)?$/;

/** Lines separated by commas or line ends; undefined when one is none. */
export function parseServerLines(text: string): readonly ServerLine[] | undefined {
  const servers: ServerLine[] = [];
  for (const line of text.split(/[,\n]/).map((part) => part.trim())) {
    if (line === '' || line.startsWith('version=')) continue;
    const [, id, host, port, role] = SERVER.exec(line) ?? [];
    if (id === undefined) return undefined;
    const learner = role === 'observer';
    servers.push({ id: Number(id), peerAddress: `${host}:${port}`, learner });
  }
  return servers;
}
