import { type Allowance, DEFAULT_BUDGET } from '@lockstep/lua';
import {
  type ByteString,
  type ClusterTimeMs,
  countWork,
  LIMITS,
  noteProgress,
  type Principal,
  SINCE,
  type WallTimeMs,
} from '@lockstep/model';
import {
  BudgetExceeded,
  OutOfSpace,
  type StateReader,
  TRANSACTION_STEPS_OPTION,
  type Transaction,
} from '@lockstep/state-machine';
import { type Tenant, tenantOf } from '@lockstep/tenants';
import { noPermission, type Permissions } from '../acl/access.ts';
import { isProbeWrite } from '../acl/tenant-access.ts';
import { permissionsOf } from '../acl/user-table.ts';
import { resolveInLog } from '../commands/command-table.ts';
import {
  type ClientIdentity,
  type CommandSpec,
  type Denial,
  type Execution,
  hasFlag,
} from '../state/command.ts';
import { keysOf } from '../state/command-keys.ts';
import { keyspaceOf } from '../state/keyspaces.ts';
import {
  type CalledEvent,
  notifyKeyspace,
  REDIS_PROTOCOL,
  reportsMisses,
} from '../state/notification.ts';
import { BUDGETS_MAX, requestLimits, TENANT_BUDGETS_MAX } from '../state/request-limits.ts';
import { scanHash } from '../state/scan.ts';
import type { RedisRecord } from '../state/value.ts';
import { lockOfVirtualKey, virtualRecord, writtenVirtualKey } from '../state/virtual-token.ts';
import { isVisible } from '../values/scan-options.ts';
import { CommandError, OUT_OF_MEMORY, OVER_BUDGET } from '../wire/errors.ts';
import { Matcher } from '../wire/glob.ts';
import { type ErrorReply, error, OK, type Reply, replyBytes } from '../wire/reply.ts';
import { isRefusedWhenFull } from './out-of-space.ts';
import type { RequestBudget } from './request-budget.ts';
import { StepCredit } from './step-credit.ts';

/** Bytes of arguments, values and replies that cost one step of the budget. */
const BYTES_PER_STEP = 64;
/**
 * Steps per key that a command may write, which takes about 10 µs including the checkpoint. They
 * are charged first, so that an oversized command fails before it writes.
 */
const WRITTEN_KEY_STEPS = 80;
/**
 * A command that fails in EXEC or a script costs fixed steps plus a multiple of its arguments'
 * cost: it may have upper-cased a long argument while looking for an option.
 */
const FAILURE_STEPS = 100;
const FAILURE_FACTOR = 16;
/** Steps per `keymiss` notification, which every member publishes. */
const KEY_MISS_STEPS = 40;
/** The most budgets for a read outside the log. */
const READ_BUDGETS_MAX = 16;

/** Sees each command that is about to run, also those inside another. It may throw. */
export interface CommandWatcher {
  before(execution: Execution, spec: CommandSpec, argv: readonly ByteString[]): void;
}

export interface ExecutionOptions {
  readonly reader: StateReader;
  readonly tx?: Transaction;
  /** Default: those of the reader. */
  readonly time?: ClusterTimeMs;
  readonly wall?: WallTimeMs;
  readonly db: number;
  readonly principal: Principal;
  readonly client?: ClientIdentity | undefined;
  readonly nested?: boolean;
  /** It is one of the commands of an EXEC. */
  readonly isQueued?: boolean;
  /** Shared by the commands of an EXEC. Default: a new allowance. */
  readonly allowance?: Allowance;
  /** Shared by the commands of an EXEC. Without it, they have one `transaction-steps` in all. */
  readonly budget?: RequestBudget | undefined;
  /** Random seed for a read outside the log. */
  readonly seed?: number;
  /** Receives a script's calls when they are not emitted as events. */
  readonly called?: (event: CalledEvent) => void;
  readonly watcher?: CommandWatcher | undefined;
}

/** Runs one command, and the commands nested in it, on a state. */
export class CommandExecution implements Execution {
  reader!: StateReader;
  tx: Transaction | undefined;
  time: ClusterTimeMs = 0;
  wall: WallTimeMs = 0;
  client: ClientIdentity | undefined;
  tenant: Tenant | undefined;
  nested = false;
  inScript = false;
  db = 0;
  #principal: Principal = 0;
  #isQueued = false;
  #allowance: Allowance | undefined;
  #budget: RequestBudget | undefined;
  #seed: number | undefined;
  #called: ExecutionOptions['called'];
  #watcher: CommandWatcher | undefined;
  /** A lookup has missed since `#reportMisses` last ran. */
  #hasMissed = false;
  #hasWrittenWhenFull = false;
  #drawn = 0;
  /** Steps spent by a read outside the log, which has no transaction to count them. */
  #spent = 0;
  #readCredit = 0;
  #credit: StepCredit | undefined;
  /** The request's steps that the running open-ended command may not use. */
  #withheld = 0;
  #depth = 0;

  constructor(options: ExecutionOptions) {
    this.begin(options);
  }

  /** Forgets the last command, and prepares for another. It must set every field. */
  begin(options: ExecutionOptions): this {
    const { reader } = options;
    this.reader = reader;
    this.tx = options.tx;
    this.time = options.time ?? reader.time;
    this.wall = options.wall ?? reader.wall;
    this.client = options.client;
    this.tenant = tenantOf(reader, options.principal);
    this.nested = options.nested ?? false;
    this.inScript = false;
    this.db = options.db;
    this.#principal = options.principal;
    this.#isQueued = options.isQueued ?? false;
    this.#allowance = options.allowance;
    this.#budget = options.budget;
    this.#seed = options.seed;
    this.#called = options.called;
    this.#watcher = options.watcher;
    this.#hasMissed = false;
    this.#hasWrittenWhenFull = false;
    this.#drawn = 0;
    this.#spent = 0;
    this.#readCredit = 0;
    this.#credit = undefined;
    this.#withheld = 0;
    this.#depth = 0;
    if (this.#budget?.isGranted === false) this.#grant(this.#budget);
    return this;
  }

  #grant(budget: RequestBudget): void {
    budget.isGranted = true;
    const { budgets } = requestLimits(this.reader, this.tenant !== undefined);
    this.#extendBudget((budgets - 1) * budget.steps);
  }

  /** Created lazily, because most commands run no script. */
  get allowance(): Allowance {
    this.#allowance ??= { ...DEFAULT_BUDGET };
    return this.#allowance;
  }

  seed(): number {
    this.#drawn++;
    const base = this.tx === undefined ? this.#seed : this.tx.entryIndex;
    return scanHash(`${base}:${this.tx?.sequence}:${this.#drawn}`);
  }

  resolve(argv: readonly ByteString[]): CommandSpec | ErrorReply {
    return resolveInLog(argv, this.reader.featureLevel);
  }

  refuses(spec: CommandSpec, argv: readonly ByteString[]): Denial | undefined {
    const access = permissionsOf(this.reader, this.#principal, this.db);
    return access === undefined ? undefined : this.#refusal(access, spec, argv);
  }

  #refusal(
    access: Permissions,
    spec: CommandSpec,
    argv: readonly ByteString[],
  ): Denial | undefined {
    const matcher = new Matcher();
    const refusal = access.refuses(spec, argv, (words) => this.resolve(words), matcher);
    this.spend(matcher.budgetSteps);
    return refusal;
  }

  mayReadAll(argv: readonly ByteString[]): boolean {
    const access = permissionsOf(this.reader, this.#principal, this.db);
    const matcher = new Matcher();
    const may = access?.allowsReadingAll(argv, (words) => this.resolve(words), matcher) ?? true;
    this.spend(matcher.budgetSteps);
    return may;
  }

  perform(spec: CommandSpec, argv: readonly ByteString[]): Reply {
    if (spec.run === undefined) throw new CommandError('ERR command has no place in a transaction');
    if (this.tenant !== undefined && isProbeWrite(spec, argv)) return OK;
    if (this.tx?.outOfSpace === true && this.#lacksSpace(spec, argv)) return error(OUT_OF_MEMORY);
    const shown = writtenVirtualKey(this, spec, argv);
    if (shown !== undefined) return error(`ERR '${shown}' shows a fencing token: it is read only`);
    const { featureLevel } = this.reader;
    if ((this.inScript || spec.trims === true) && featureLevel >= SINCE.scriptCredit) {
      this.#credit ??= new StepCredit(this.stepsLeft);
    }
    const steps = cost(argv);
    this.spend(steps);
    this.#credit?.spendOnBytes(steps - argv.length);
    if (this.inScript) this.#budget?.spendOnBytes(steps - argv.length);
    const written = featureLevel >= SINCE.redisCosts ? writtenKeys(spec, argv) : 0;
    if (written !== 0) this.spend(WRITTEN_KEY_STEPS * written);
    this.#watcher?.before(this, spec, argv);
    if (spec.isOpenEnded === true && !this.inScript) this.#withholdSteps(argv.length);
    return this.#run(spec, argv);
  }

  #withholdSteps(words: number): void {
    if (this.#budget === undefined) return;
    this.#withheld = Math.max(0, this.stepsLeft - this.#budget.openEndedSteps(words));
    this.#extendBudget(-this.#withheld);
  }

  #run(spec: CommandSpec, argv: readonly ByteString[]): Reply {
    this.#depth += 1;
    try {
      const reply = spec.run!(this, argv);
      if (this.nested && this.#hasMissed) this.#reportMisses(spec, argv);
      this.spendBytes(replyBytes(reply));
      return reply;
    } catch (failure) {
      if (!(failure instanceof CommandError)) throw failure;
      if (this.nested && this.reader.featureLevel >= SINCE.redisCosts) {
        this.spend(FAILURE_STEPS + FAILURE_FACTOR * cost(argv));
      }
      return failure.reply;
    } finally {
      if (--this.#depth === 0) this.#endCommand();
    }
  }

  #endCommand(): void {
    if (this.#credit !== undefined) this.#endCredit(this.#credit);
    if (this.#withheld > 0) this.#extendBudget(this.#withheld);
    this.#withheld = 0;
  }

  /** The later commands of an EXEC do not inherit unused credit. */
  #endCredit({ ownSteps }: StepCredit): void {
    const unused = this.stepsLeft - ownSteps;
    this.#credit = undefined;
    if (unused > 0) this.#extendBudget(-unused);
  }

  #extendBudget(steps: number): void {
    const budget = this.#budget?.steps ?? this.reader.option(TRANSACTION_STEPS_OPTION);
    const most = this.tx === undefined ? READ_BUDGETS_MAX : BUDGETS_MAX;
    const budgetMax = budget * (this.tenant === undefined ? most : TENANT_BUDGETS_MAX);
    if (this.tx !== undefined) this.tx.extendBudget(steps, budgetMax);
    else this.#readCredit = Math.min(budgetMax - budget, this.#readCredit + steps);
  }

  get #readBudget(): number {
    return (this.#budget?.steps ?? this.reader.option(TRANSACTION_STEPS_OPTION)) + this.#readCredit;
  }

  /** As in Redis, a script that has begun to write is not stopped halfway. */
  #lacksSpace(spec: CommandSpec, argv: readonly ByteString[]): boolean {
    if (this.#hasWrittenWhenFull) return false;
    if (isRefusedWhenFull(this.reader, this.db, spec, argv)) {
      // The other commands of an EXEC must not apply without this one.
      if (this.#isQueued && this.reader.featureLevel >= SINCE.redisWholeWhenFull)
        throw new OutOfSpace();
      return true;
    }
    const writes = spec.flags.includes('write') && !spec.flags.includes('noscript');
    this.#hasWrittenWhenFull = writes && this.reader.featureLevel >= SINCE.memoryLimit;
    return false;
  }

  /** Emits `keymiss` for a read in MULTI or a script. The session does so for a plain read. */
  #reportMisses(spec: CommandSpec, argv: readonly ByteString[]): void {
    if (this.tx !== undefined && reportsMisses(this.reader, spec)) {
      for (const key of keysOf(spec, argv, (words) => this.resolve(words)) ?? []) {
        if (this.get(key) !== undefined) continue;
        this.spend(KEY_MISS_STEPS);
        this.notify('m', 'keymiss', key);
      }
    }
    this.#hasMissed = false;
  }

  show(argv: readonly ByteString[]): void {
    const event: CalledEvent = { kind: 'called', db: this.db, argv };
    if (this.tx?.wanted === true) this.tx.emit(REDIS_PROTOCOL, event, true);
    else this.#called?.(event);
  }

  get stepsLeft(): number {
    return this.tx?.stepsLeft ?? this.#readBudget - this.#spent;
  }

  get byteStepsLeft(): number {
    return this.#budget?.byteStepsLeft ?? Number.POSITIVE_INFINITY;
  }

  spend(steps: number): void {
    if (this.tx !== undefined) {
      this.tx.spend(steps);
      return;
    }
    this.#spent += steps;
    const limit = this.#readBudget;
    countWork(Math.min(steps, limit));
    if (this.#spent > limit) throw new BudgetExceeded(`read spent ${this.#spent} of ${limit}`);
  }

  spendBytes(bytes: number): void {
    noteProgress();
    if (bytes < BYTES_PER_STEP) return;
    const steps = Math.floor(bytes / BYTES_PER_STEP);
    this.spend(steps);
    this.#credit?.spendOnBytes(steps);
    this.#budget?.spendOnBytes(steps);
  }

  get(key: ByteString): RedisRecord | undefined {
    noteProgress();
    const lock = lockOfVirtualKey(this.reader, key);
    if (!isVisible(this, lock ?? key)) return undefined;
    if (lock !== undefined) return virtualRecord(this.reader, this.db, lock);
    const record = this.reader.get(keyspaceOf(this.db), key);
    if (record === undefined) this.#hasMissed = true;
    if (this.#credit !== undefined) this.#earn(this.#credit.budgetsFor(key, record?.value));
    return record;
  }

  #earn(budgets: number): void {
    if (budgets === 0) return;
    this.#extendBudget(Math.floor(budgets * this.reader.option(TRANSACTION_STEPS_OPTION)));
  }

  notify(letter: string, event: ByteString, key: ByteString): void {
    if (this.tx !== undefined) notifyKeyspace(this.tx, this.db, letter, event, key);
  }
}

/** Runs a read outside the log, where no state machine catches BudgetExceeded for it. */
export function performRead(
  execution: CommandExecution,
  spec: CommandSpec,
  argv: readonly ByteString[],
): Reply {
  try {
    const refusal = execution.refuses(spec, argv);
    return refusal === undefined ? execution.perform(spec, argv) : error(noPermission(refusal));
  } catch (failure) {
    if (failure instanceof BudgetExceeded) return error(OVER_BUDGET);
    throw failure;
  }
}

/** Resolves, authorizes and runs a command. `refused` builds the error text for an ACL denial. */
export function runCommand(
  execution: Execution,
  argv: readonly ByteString[],
  refused = noPermission,
): Reply {
  const spec = execution.resolve(argv);
  if ('kind' in spec) return spec;
  const refusal = execution.refuses(spec, argv);
  return refusal === undefined ? execution.perform(spec, argv) : error(refused(refusal));
}

/** Also counts the keys of blocking commands. Scripts are charged per call instead. */
function writtenKeys(spec: CommandSpec, argv: readonly ByteString[]): number {
  if (hasFlag(spec, 'noscript') || !(hasFlag(spec, 'write') || hasFlag(spec, 'blocking'))) return 0;
  if (spec.keysOf !== undefined) return spec.keysOf(argv)?.length ?? 0;
  const { 0: first, 1: last, 2: step } = spec.keys;
  if (first === 0) return 0;
  const end = last < 0 ? argv.length + last : last;
  return Math.floor((end - first) / step) + 1;
}

function cost(argv: readonly ByteString[]): number {
  let bytes = 0;
  for (let i = 0; i < argv.length; i++) bytes += argv[i]!.length;
  return argv.length + Math.floor(Math.min(bytes, LIMITS.commandBytesMaxRedis) / BYTES_PER_STEP);
}
