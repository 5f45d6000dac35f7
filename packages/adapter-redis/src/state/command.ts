import type { Allowance } from '@lockstep/lua';
import type { ByteString, ClusterTimeMs, WallTimeMs } from '@lockstep/model';
import type { StateReader, Transaction } from '@lockstep/state-machine';
import type { ErrorReply, Reply } from '../wire/reply.ts';
import type { RedisRecord } from './value.ts';

/** Flags of COMMAND INFO; those we act on are described where they are used. */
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

export interface CommandSpec {
  /** Lower case; `client|setname` for a subcommand. */
  readonly name: string;
  /** Arguments with the name; negative: at least that many. */
  readonly arity: number;
  readonly flags: readonly CommandFlag[];
  readonly keys: KeyPositions;
  /** One line for COMMAND DOCS. */
  readonly summary: string;
  /** Runs on replicated state: inside the log, or behind a barrier when it only reads. */
  readonly run?: DataCommand;
  /** A door command that waits until everything before it is answered. */
  readonly exclusive?: boolean;
  /** The same for a data command whose arguments decide (a blocking LOCK ACQUIRE). One that reads
   * goes through the log then, for its place in the queue. */
  readonly blocks?: (argv: readonly ByteString[]) => boolean;
  /** A read that has something for the cluster to keep enters the log as a write does. */
  readonly keeps?: (reader: StateReader, argv: readonly ByteString[]) => boolean;
  /** The words of a read that gives a blocked command's reply, run at its origin. */
  readonly reread?: (argv: readonly ByteString[], result: unknown) => readonly ByteString[];
  /** Reply of a command that blocked when its time runs out; left out: null. */
  readonly unserved?: Reply;
  /** Command that puts back what a waiter got whose client is gone. */
  readonly giveBack?: (argv: readonly ByteString[], result: unknown) => ByteString[] | undefined;
  /** EXEC depends on what it saw (WATCH). */
  readonly watches?: boolean;
  /** Its entry carries who sent it (LOCK shows that to others). */
  readonly identified?: boolean;
  /** Keys when no positions can tell them (EVAL). */
  readonly keysOf?: (argv: readonly ByteString[]) => readonly ByteString[] | undefined;
  /** Feature level from which the log may carry it; left out: always. */
  readonly level?: number;
  /** The words as the log may hold them: no passwords, no bad payload of RESTORE. */
  readonly sealed?: (argv: readonly ByteString[]) => ByteString[];
  readonly subcommands?: ReadonlyMap<string, CommandSpec>;
  /** The command inside a wrapper (GUARD): where its name stands. */
  readonly wraps?: (argv: readonly ByteString[]) => number;
}

/** Throws CommandError before its first write, never after it. */
export type DataCommand = (execution: Execution, argv: readonly ByteString[]) => Reply;

/** Why a command is refused, and what it wanted. `auth`: nobody has logged in. */
export interface Refusal {
  readonly reason: 'auth' | 'command' | 'key' | 'channel';
  readonly object: ByteString;
  /** Nobody knows: it took too long to find out. */
  readonly isUndecided?: true;
}

/** Who sent a command, for the few that store it. */
export interface ClientIdentity {
  readonly id: number;
  readonly address: ByteString;
  /** As its library calls itself (CLIENT SETINFO); since feature level 2. */
  readonly library?: ByteString;
  /** What this command reads is remembered (CLIENT TRACKING); since feature level 2. */
  readonly tracked?: boolean;
  /** False: its scripts may not change cluster options; since feature level 3. */
  readonly mayAdminister?: false;
}

/** Where one command runs: the state it sees, the time that counts, how it calls others. */
export interface Execution {
  readonly reader: StateReader;
  /** Undefined behind a barrier, where only read-only commands run. */
  readonly tx: Transaction | undefined;
  readonly time: ClusterTimeMs;
  readonly wall: WallTimeMs;
  /** Selected database; a script may change its own. */
  db: number;
  readonly client: ClientIdentity | undefined;
  /** True in MULTI and scripts, where nothing blocks. */
  nested: boolean;
  /** True while the interpreter runs a script or a function. */
  inScript?: boolean;
  /** What scripts may still use: all of one transaction share it. From feature level 2 on its
   * steps are lent by the transaction. */
  readonly allowance: Allowance;
  /** 48 bits that look random and are the same on every member. */
  seed(): number;
  /** The command that `argv` names, or the error of an unknown name or wrong arity. */
  resolve(argv: readonly ByteString[]): CommandSpec | ErrorReply;
  /** Why its user may not run a command here; undefined when he may. */
  refuses(spec: CommandSpec, argv: readonly ByteString[]): Refusal | undefined;
  /** Whether its user may read any key with that command. */
  mayReadAll(argv: readonly ByteString[]): boolean;
  /** Runs a command inside another one (EVAL, GUARD); errors are replies. */
  perform(spec: CommandSpec, argv: readonly ByteString[]): Reply;
  /** Tells MONITOR of a command that a script calls. */
  show(argv: readonly ByteString[]): void;
  get(key: ByteString): RedisRecord | undefined;
  /** Counts work against the budget; throws BudgetExceeded over it. */
  spend(steps: number): void;
  readonly stepsLeft: number;
  /** Counts bytes of values that are gone through or made. */
  spendBytes(bytes: number): void;
  /** Keyspace notification of a change of `key`. */
  notify(letter: string, event: ByteString, key: ByteString): void;
}

export function hasFlag(spec: CommandSpec, flag: CommandFlag): boolean {
  return spec.flags.includes(flag);
}

export function arityFits(spec: CommandSpec, count: number): boolean {
  return spec.arity < 0 ? count >= -spec.arity : count === spec.arity;
}
