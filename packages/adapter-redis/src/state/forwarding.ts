// The replicated state of a move from an old Redis. See docs/decisions/0021-redis-cut-over.md.
import {
  type MemberId,
  SINCE,
  UnknownFormatError,
  utf8Bytes,
  utf8Text,
  whole,
} from '@lockstep/model';
import type { KeyspaceDefinition, StateReader } from '@lockstep/state-machine';
import { FORWARDING_ACCESS_TABLE, FORWARDING_TABLE } from './keyspace-numbers.ts';
import { scriptKeyspace } from './keyspaces.ts';

export const USES_MAX = 50;
const USE_CLIENTS_MAX = 5;

export interface Address {
  readonly host: string;
  readonly port: number;
}

export interface OldServer extends Address {
  /** The administrator gave a user or password, which is not stored. */
  readonly hasLogin?: boolean;
  /** Without `ca`, the system's CAs are trusted. */
  readonly tls?: { readonly ca?: string | undefined } | undefined;
  /** Given if the address is a Sentinel's. `others` are the Sentinels that it knew. */
  readonly sentinel?: { readonly master: string; readonly others: readonly Address[] } | undefined;
}

/** What a member needs to forward after a restart. */
export interface ConnectionSecrets {
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
  readonly sentinelPassword?: string | undefined;
}

export interface CutOverPlan {
  readonly match?: string | undefined;
  readonly database?: number | undefined;
  /** In place of `match` and `database`, if there are several. */
  readonly matches?: readonly string[] | undefined;
  readonly databases?: readonly number[] | undefined;
  readonly keepWritable: boolean;
  readonly acceptRisks: boolean;
  readonly timeoutMs: number;
}

/** An empty list selects all. */
export function selectionOf({ match, matches, database, databases }: CutOverPlan): {
  patterns: readonly string[];
  databases: readonly number[];
} {
  return {
    patterns: matches ?? (match === undefined ? [] : [match]),
    databases: databases ?? (database === undefined ? [] : [database]),
  };
}

export interface Use {
  readonly list: 'lacking' | 'scripts';
  readonly what: string;
  readonly client: string;
}

export interface Used {
  readonly what: string;
  /** The address of one connection from each of the first hosts. */
  readonly clients: readonly string[];
}

export interface FencedServer extends Address {
  /** The settings before the fence, by directive. */
  readonly former: Readonly<Record<string, string>>;
}

export interface CutOverResult {
  /** The attempt that began the cut-over. */
  readonly attempt: number;
  /** Why it was undone. */
  readonly failure?: string;
  readonly copied?: number;
  /** Keys of the old server that the plan did not select. */
  readonly leftBehind?: number;
  readonly risks?: readonly string[];
}

const PHASES = ['forwarding', 'holding', 'undoing', 'switched', 'stopped'] as const;

export interface Forwarding {
  readonly phase: (typeof PHASES)[number];
  readonly server: OldServer;
  /** Rises with each start of forwarding, each cut-over and each undo. */
  readonly attempt: number;
  /** The attempt at which this forwarding started. */
  readonly since: number;
  /** Present while holding. `held` has the members without requests in flight. */
  readonly cutOver?: {
    readonly plan: CutOverPlan;
    readonly isClaimed: boolean;
    readonly held: readonly MemberId[];
  };
  readonly result?: CutOverResult;
  /** The next two lists have been kept since this forwarding started. */
  readonly isRecorded?: boolean;
  /** What the old server has accepted and Lockstep would refuse. */
  readonly lacking?: readonly Used[];
  /** The digests of scripts that clients have run without sending their text. */
  readonly scripts?: readonly Used[];
}

export const unknownScripts = (reader: StateReader, { scripts = [] }: Forwarding): Used[] =>
  scripts.filter(({ what }) => reader.get(scriptKeyspace, what) === undefined);

/** Undefined if the record already has this use, or no room for it. */
export function withUse(
  reader: StateReader,
  record: Forwarding,
  { list, what, client }: Use,
): Forwarding | undefined {
  const all = list === 'scripts' ? unknownScripts(reader, record) : (record.lacking ?? []);
  const others = all.filter((one) => one.what !== what);
  const clients = all.find((one) => one.what === what)?.clients ?? [];
  const host = client.slice(0, client.lastIndexOf(':') + 1);
  const isFull = others.length >= USES_MAX || clients.length >= USE_CLIENTS_MAX;
  if (isFull || clients.some((one) => one.startsWith(host))) return undefined;
  return { ...record, [list]: [...others, { what, clients: [...clients, client] }] };
}

export interface OldServerAccess {
  readonly secrets: ConnectionSecrets;
  /** Servers that may refuse writes. Each is listed before its fence is sent. */
  readonly fenced: readonly FencedServer[];
}

/** One record, at the empty key. */
function recordKeyspace<V>(
  id: number,
  name: string,
  isKnown = (_: V): boolean => true,
): KeyspaceDefinition<V> {
  return {
    id,
    name,
    since: SINCE.redisCutOver,
    unnumbered: true,
    history: false,
    ordered: false,
    codec: {
      encode: (writer, value) => void writer.bytes(utf8Bytes(JSON.stringify(value))),
      decode: whole((reader) => {
        const value = JSON.parse(utf8Text(reader.bytes())) as V;
        if (isKnown(value)) return value;
        throw new UnknownFormatError(`the record of ${name} is unknown`);
      }),
      sizeBytes: (value) => JSON.stringify(value).length,
    },
  };
}

export const forwardingKeyspace = recordKeyspace<Forwarding>(
  FORWARDING_TABLE,
  'redis/forwarding',
  ({ phase }) => PHASES.includes(phase),
);

export const accessKeyspace: KeyspaceDefinition<OldServerAccess> = {
  ...recordKeyspace(FORWARDING_ACCESS_TABLE, 'redis/forwarding-access'),
  leftByRestore: true,
};

export const forwardingOf = (reader: StateReader): Forwarding | undefined =>
  reader.get(forwardingKeyspace, '')?.value;

export const accessOf = (reader: StateReader): OldServerAccess =>
  reader.get(accessKeyspace, '')?.value ?? { secrets: {}, fenced: [] };

/** Whether the old server is the authority. */
export const isActive = (record: Forwarding | undefined): boolean =>
  record !== undefined && record.phase !== 'switched' && record.phase !== 'stopped';

export const isForwarding = (reader: StateReader): boolean => isActive(forwardingOf(reader));

export const addressText = ({ host, port }: Address): string =>
  host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;

export const isSameAddress = (a: Address, b: Address): boolean =>
  a.host === b.host && a.port === b.port;
