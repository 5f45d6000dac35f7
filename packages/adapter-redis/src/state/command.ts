import type { Allowance } from '@lockstep/lua';
import type { ByteString, ClusterTimeMs, Token, WallTimeMs } from '@lockstep/model';
import type { StateReader, Transaction } from '@lockstep/state-machine';
import type { Tenant } from '@lockstep/tenants';
import type { ErrorReply, Reply } from '../wire/reply.ts';
import type { Extent } from './extent.ts';
import type { Unserved } from './locks/unserved-claims.ts';
import type { RedisRecord } from './value.ts';

/** The flags of COMMAND INFO. */
export type CommandFlag =
  | 'write'
  | 'readonly'
  | 'denyoom'
  | 'admin'
  | 'pubsub'
  | 'noscript'
  | 'blocking'
  | 'loading'
  | 'stale'
  | 'fast'
  | 'no_auth'
  | 'no_multi'
  | 'may_replicate'
  | 'movablekeys';

/** First key, last key (negative: from the end), step; zeros when there are none. */
export type KeyPositions = readonly [first: number, last: number, step: number];

/**
 * How a command uses a key, in the flags of Redis's key specifications. `access` needs permission
 * to read, and all but `RO` to write. Plain `RO` reveals only existence, type or length.
 */
export type KeyUse =
  | 'RO'
  | 'RO access'
  | 'RM delete'
  | `OW ${'insert' | 'update'}`
  | `${'RW' | 'RW access'} ${'insert' | 'update' | 'delete'}`
  | 'RW access update variable_flags';

/** How a client finds keys, for COMMAND INFO. */
export type KeySearch =
  /** A key, and `more` arguments after it. Negative: the last key, counted from the end. */
  | { readonly at: number; readonly more: number; readonly step: number }
  | { readonly countAt: number; readonly step: number }
  /** The first 1/`share` of the arguments after a keyword. */
  | { readonly after: string; readonly share: number }
  | 'unknown';

/** In the order of ACL CAT. A category exists once a command belongs to it. */
export const CATEGORIES = [
  ...(['keyspace', 'read', 'write', 'set', 'sortedset', 'list', 'hash', 'string'] as const),
  ...(['bitmap', 'hyperloglog', 'geo', 'stream', 'pubsub', 'admin', 'fast', 'slow'] as const),
  ...(['blocking', 'dangerous', 'connection', 'transaction', 'scripting', 'lock'] as const),
] as const;

export type Category = (typeof CATEGORIES)[number];

export type TenantRule =
  /** The tenant must own the command's keys. */
  | 'keys'
  | 'channels'
  /** The command itself leaves out other tenants' names and connections. */
  | 'filtered'
  /** The command shows and changes nothing of another tenant. */
  | 'open'
  /** The command covers one database, which the tenant must own. */
  | 'database'
  | 'closed';

/** What a write does to a bridged key. */
export type BridgeRule =
  /** It can take, renew or release a lock, if the key is absent or has this type. */
  | { readonly served: 'any' | 'hash' | 'zset' }
  /** It cannot wait for a turn, and is refused with this cause. */
  | { readonly refused: keyof typeof Unserved }
  /** It is refused if the target is bridged. Without `db`, that is in the selected database. */
  | { readonly movesTo: (argv: readonly ByteString[]) => [key: ByteString, db?: number] };

/** A lock as it was before the request that removed it. */
export interface RemovedLock {
  readonly key: ByteString;
  readonly owner: ByteString;
  readonly token: Token;
}

/** `release` if the arguments name the lock's owner or token. Undefined if they prove nothing. */
export type RemovalRule = (
  argv: readonly ByteString[],
  lock: RemovedLock,
) => 'release' | 'rename' | undefined;

/**
 * A row of the command table, with all facts of one command. Apply reads the facts, so a change to
 * a released row needs a feature level.
 */
export interface CommandSpec {
  /** Lower case; `client|setname` for a subcommand. */
  readonly name: string;
  /** Number of arguments including the name. Negative means at least that many. */
  readonly arity: number;
  readonly flags: readonly CommandFlag[];
  readonly keys: KeyPositions;
  /** The use of the first key, and of the others if it differs. */
  readonly access: readonly [first: KeyUse, further?: KeyUse];
  /** The ACL categories that do not follow from the flags. */
  readonly categories: readonly Category[];
  /** What a tenant may do with the command. */
  readonly tenants: TenantRule;
  readonly bridged: BridgeRule;
  /** How the lock history explains a lock that is gone. Undefined: deleted or overwritten. */
  readonly removal: RemovalRule | undefined;
  /** One line for COMMAND DOCS. */
  readonly summary: string;
  /** Runs on replicated state: at apply, or after a read index if it only reads. */
  readonly run?: DataCommand;
  /** A connection command that waits until all earlier requests are answered. */
  readonly exclusive?: boolean;
  /**
   * Whether these arguments may block (LOCK ACQUIRE … BLOCK). Later requests then wait. A blocking
   * read goes through the log, to join the queue.
   */
  readonly blocks?: (argv: readonly ByteString[]) => boolean;
  /** The time limit of a command that blocks; 0 is none. Throws CommandError if it is invalid. */
  readonly waitMs?: (argv: readonly ByteString[]) => number;
  /** A blocking pop or stream read. A stopping member leaves new jobs to other members. */
  readonly waitsForJobs?: boolean;
  /** Whether a read has something to store, and so must enter the log as a write. */
  readonly keeps?: (reader: StateReader, argv: readonly ByteString[]) => boolean;
  /** Returns a read command that the origin runs to build a blocked command's reply. */
  readonly reread?: (argv: readonly ByteString[], result: unknown) => readonly ByteString[];
  /** The reply of a blocked command that times out. Default: null. */
  readonly unserved?: Reply;
  /**
   * Returns a command that gives back what its client will not get: a waiter's result, or the reply
   * of a command that took `revision`.
   */
  readonly giveBack?: (
    argv: readonly ByteString[],
    result: unknown,
    revision?: number,
  ) => ByteString[] | undefined;
  /** For the scheduler: the stored data that it goes through. It comes from commands/extents.ts. */
  readonly extent?: Extent;
  /** It trims a collection, and so gets step credit even outside a script. */
  readonly trims?: boolean;
  /**
   * The size of its request does not bound its work, so it gets a single budget. That holds for
   * all of `@scripting` and `@admin` without this field.
   */
  readonly isOpenEnded?: boolean;
  /** EXEC depends on this command's result (WATCH). */
  readonly watches?: boolean;
  /** The log entry includes the client's identity, which LOCK shows to others. */
  readonly identified?: boolean;
  /** Finds keys that have no fixed positions (EVAL). */
  readonly keysOf?: (argv: readonly ByteString[]) => readonly ByteString[] | undefined;
  /** How a client finds the keys that `keysOf` or `wraps` finds. */
  readonly search?: readonly KeySearch[];
  /** Replaces `access` if the use of the key depends on options (SET … GET). */
  readonly accessOf?: (argv: readonly ByteString[]) => KeyUse;
  /** Whether it compares the value with an owner. Default: if `removal` says `release`. */
  readonly checksOwner?: (argv: readonly ByteString[]) => boolean;
  /** Its flags say only how it reaches the log, so it is in neither `@read` nor `@write`. */
  readonly isDataless?: boolean;
  /** It changes cluster options or users, which needs the right to administer. */
  readonly administers?: boolean;
  /** The lowest feature level at which the log may carry the command. Default: any. */
  readonly level?: number;
  /** Rewrites the arguments for the log, without passwords or an invalid RESTORE payload. */
  readonly sealed?: (argv: readonly ByteString[]) => ByteString[];
  readonly subcommands?: ReadonlyMap<string, CommandSpec>;
  /** For a wrapper (GUARD): the index of the inner command's name. */
  readonly wraps?: (argv: readonly ByteString[]) => number;
}

/** Throws CommandError before its first write, never after it. */
export type DataCommand = (execution: Execution, argv: readonly ByteString[]) => Reply;

/** Why a command is denied, and for which command, key or channel. `auth`: not authenticated. */
export interface Denial {
  readonly reason: 'auth' | 'command' | 'key' | 'channel';
  readonly object: ByteString;
  /** The check ran out of budget before it reached a result. */
  readonly isUndecided?: true;
  /** For a tenant: the cause, and how to allow the name. */
  readonly text?: ByteString;
}

/** Who sent a command, for the few that store it. */
export interface ClientIdentity {
  readonly id: number;
  readonly address: ByteString;
  /** From CLIENT SETINFO; since feature level 2. */
  readonly library?: ByteString;
  /** CLIENT TRACKING remembers this command's reads; since feature level 2. */
  readonly tracked?: boolean;
  /** False: its scripts may not change cluster options; since feature level 3. */
  readonly mayAdminister?: false;
}

/** The context of a running command: its state, time, budget and access to other commands. */
export interface Execution {
  readonly reader: StateReader;
  /** Undefined for a read that runs outside the log. */
  readonly tx: Transaction | undefined;
  readonly time: ClusterTimeMs;
  readonly wall: WallTimeMs;
  /** Selected database; a script may change its own. */
  db: number;
  readonly client: ClientIdentity | undefined;
  /** Undefined unless the command is a tenant's. */
  readonly tenant: Tenant | undefined;
  /** True in MULTI and scripts, where nothing blocks. */
  nested: boolean;
  /** True while the interpreter runs a script or a function. */
  inScript?: boolean;
  /**
   * The script budget, shared by all scripts of a transaction. From feature level 2 on, its steps
   * come out of the transaction's budget.
   */
  readonly allowance: Allowance;
  /** 48 bits that look random and are the same on every member. */
  seed(): number;
  /** The command that `argv` names, or the error of an unknown name or wrong arity. */
  resolve(argv: readonly ByteString[]): CommandSpec | ErrorReply;
  /** Why the user may not run the command, or undefined if it is allowed. */
  refuses(spec: CommandSpec, argv: readonly ByteString[]): Denial | undefined;
  /** Whether the user may run the command and read every key. */
  mayReadAll(argv: readonly ByteString[]): boolean;
  /** Runs a command inside another one (EVAL, GUARD); errors are replies. */
  perform(spec: CommandSpec, argv: readonly ByteString[]): Reply;
  /** Reports a script's call to MONITOR. */
  show(argv: readonly ByteString[]): void;
  /** Another tenant's key looks absent. */
  get(key: ByteString): RedisRecord | undefined;
  /** Charges steps to the budget. Throws BudgetExceeded when it is used up. */
  spend(steps: number): void;
  readonly stepsLeft: number;
  /** The most that `spendBytes` may still charge, whatever `stepsLeft` is. */
  readonly byteStepsLeft?: number;
  /** Charges for bytes of values that are scanned or built. */
  spendBytes(bytes: number): void;
  /** Emits a keyspace notification of class `letter`. */
  notify(letter: string, event: ByteString, key: ByteString): void;
}

/** The loop compares pointers, while `includes` would be a call that compares texts. */
export function hasFlag({ flags }: CommandSpec, flag: CommandFlag): boolean {
  for (let i = 0; i < flags.length; i++) if (flags[i] === flag) return true;
  return false;
}

/** WATCH and scripts name keys that they need not read. */
export const readsItsKeys = (spec: CommandSpec): boolean =>
  hasFlag(spec, 'readonly') && !hasFlag(spec, 'noscript');

export function arityFits(spec: CommandSpec, count: number): boolean {
  return spec.arity < 0 ? count >= -spec.arity : count === spec.arity;
}
