import { createHash } from 'node:crypto';
import { inspect } from 'node:util';
import type { MemberId } from '@lockstep/model';
import { check } from './errors.ts';

export type Chunk = Uint8Array | string;

/** Your replicated state. The node never runs two of these functions at once. */
export interface StateMachine<Result> {
  /** Synchronous and deterministic. `command` must not be changed. A throw stops the node. */
  apply(command: Buffer): Result;
  /** The whole state. Commands wait while an iterator or stream is read, but not for an array. */
  snapshot(): Chunk | Iterable<Chunk> | AsyncIterable<Chunk>;
  /** Replaces the whole state with a snapshot. The chunks are those that `snapshot` gave. */
  restore(chunks: AsyncIterable<Buffer>): void | Promise<void>;
  /** What members compare instead of their snapshots. It must be equal for equal states. */
  digest?(): Chunk;
}

export interface NodeOptions<Result> extends StateMachine<Result> {
  /** A positive integer that no other member has or had. */
  readonly id: number;
  /** Holds this member's log and snapshot. It is created if it is missing. */
  readonly directory: string;
  /** `host:port` of the initial members, by id. The same at all members, and it never changes. */
  readonly peers: Readonly<Record<number, string>>;
  /** `host:port` to listen on. Default: this member's address in `peers`. */
  readonly listen?: string | undefined;
  /** Tells apart clusters that have the same `peers`. */
  readonly cluster?: string | undefined;
  /** PEM files. Members encrypt, and accept only peers with a certificate from that CA. */
  readonly tls?: { certFile: string; keyFile: string; caFile: string } | undefined;
  readonly timeoutMs?: number | undefined;
  readonly electionMs?: number | undefined;
  readonly snapshotBytes?: number | undefined;
  /** Receives warnings, such as a refused peer. Default: `console.error`. */
  readonly log?: ((text: string) => void) | undefined;
}

export interface Settings {
  readonly id: MemberId;
  readonly directory: string;
  readonly peers: ReadonlyMap<MemberId, string>;
  readonly listen: string;
  /** A hash of `formation`, so that members which disagree about it refuse each other. */
  readonly cluster: string;
  readonly formation: { readonly members: string; readonly token: string };
  readonly tls: NodeOptions<unknown>['tls'];
  readonly timeoutMs: number;
  readonly electionMs: number;
  readonly snapshotBytes: number;
  readonly log: (text: string) => void;
}

export const MEMBERS_MAX = 64;
const ID_MAX = 2 ** 32 - 1;
const DAY_MS = 86_400_000;

const TYPES: Readonly<Record<keyof NodeOptions<unknown>, string>> = {
  id: 'number',
  directory: 'string',
  peers: 'object',
  apply: 'function',
  snapshot: 'function',
  restore: 'function',
  digest: 'function',
  listen: 'string',
  cluster: 'string',
  tls: 'object',
  timeoutMs: 'number',
  electionMs: 'number',
  snapshotBytes: 'number',
  log: 'function',
};
const REQUIRED = ['id', 'directory', 'peers', 'apply', 'snapshot', 'restore'];
const TLS_FILES = ['caFile', 'certFile', 'keyFile'];

function checkRange(name: string, value: number, min: number, max: number): number {
  const isValid = Number.isInteger(value) && value >= min && value <= max;
  check(isValid, `${name} must be an integer from ${min} to ${max}, not ${inspect(value)}`);
  return value;
}

export function checkId(id: number, name = "a member's id"): number {
  return checkRange(name, id, 1, ID_MAX);
}

export function checkAddress(address: string, name: string): string {
  const form = /^(\[[\da-f:.]+\]|[\w.-]{1,253}):[1-9]\d*$/i;
  const isValid =
    typeof address === 'string' && form.test(address) && URL.canParse(`ws://${address}`);
  check(isValid, `${name} must be HOST:PORT, not ${inspect(address)}`);
  return address;
}

function checkTypes(options: NodeOptions<unknown>): void {
  check(typeof options === 'object' && options !== null, `openNode needs ${REQUIRED.join(', ')}`);
  const names = Object.keys(TYPES).join(', ');
  for (const name of Object.keys(options)) {
    check(Object.hasOwn(TYPES, name), `${name} is not an option: use ${names}`);
  }
  for (const [name, type] of Object.entries(TYPES)) {
    const value = options[name as keyof typeof TYPES];
    if (value === undefined && !REQUIRED.includes(name)) continue;
    const found = value === null ? 'null' : typeof value;
    check(found === type, `${name} must be of type ${type}, not ${found}`);
  }
  if (options.tls === undefined) return;
  const files = Object.entries(options.tls).filter(([, path]) => typeof path === 'string');
  const given = files.map(([name]) => name).sort();
  check(`${given}` === `${TLS_FILES}`, `tls must have exactly the paths ${TLS_FILES.join(', ')}`);
}

function peersOf(given: NodeOptions<unknown>['peers']): Map<MemberId, string> {
  const entries = Object.entries(given);
  check(
    !Array.isArray(given) && entries.length > 0 && entries.length <= MEMBERS_MAX,
    `peers must be an object with 1 to ${MEMBERS_MAX} addresses by id, as in { 1: 'host:7000' }`,
  );
  const peers = new Map<MemberId, string>();
  for (const [key, address] of entries) {
    check(/^[1-9]\d*$/.test(key), `the id ${inspect(key)} in peers must be a positive integer`);
    check(![...peers.values()].includes(address), `peers has the address ${address} twice`);
    peers.set(checkId(Number(key)), checkAddress(address, `peers[${key}]`));
  }
  return peers;
}

export function settingsOf(options: NodeOptions<unknown>): Settings {
  checkTypes(options);
  const { directory, tls, timeoutMs = 10_000, electionMs = 1000 } = options;
  const id = checkId(options.id, 'id');
  check(directory !== '', 'directory must not be empty');
  const peers = peersOf(options.peers);
  const listen = options.listen ?? peers.get(id);
  check(listen !== undefined, `member ${id} is not in peers: a member that joins needs listen`);
  const members = [...peers].map(([member, address]) => `${member}=${address}`).join();
  const token = options.cluster ?? '';
  const hash = createHash('sha256').update(`lockstep-node\n${members}\n${token}`);
  return {
    id,
    directory,
    peers,
    listen: checkAddress(listen, 'listen'),
    cluster: hash.digest('hex').slice(0, 16),
    formation: { members, token },
    tls,
    timeoutMs: checkRange('timeoutMs', timeoutMs, 1, DAY_MS),
    electionMs: checkRange('electionMs', electionMs, 50, 60_000),
    snapshotBytes: checkRange('snapshotBytes', options.snapshotBytes ?? 2 ** 24, 1, 2 ** 40),
    log: options.log ?? ((text) => console.error(`member ${id}: ${text}`)),
  };
}
