// From SINCE.strictBridges on, each command is checked before it runs, even inside scripts and
// GUARD. Any possible claim on a bridged key gets a turn or is refused. Below that level only
// `before` runs, and it only records what the higher level would refuse.
import { type ByteString, NameMap } from '@lockstep/model';
import { BRIDGED_OWNER_BYTES_MAX, lockPlaceAt, type Transaction } from '@lockstep/state-machine';
import { resolveInLog } from '../commands/command-table.ts';
import type { CommandSpec, Execution } from '../state/command.ts';
import { keysOf, WRAPPERS_MAX } from '../state/command-keys.ts';
import { heldLock, raisesFence } from '../state/fence.ts';
import { keyspaceOf } from '../state/keyspaces.ts';
import { Unserved } from '../state/locks/unserved-claims.ts';
import type { RedisRecord } from '../state/value.ts';
import { refuseIfBridged } from '../values/bridged-claims.ts';
import { isError, isQueued, type Reply } from '../wire/reply.ts';
import { claimantIn, isNumber, ownerWords, SCRIPTS } from './bridge-attempts.ts';
import { checkMove, checkScript, checkSideKey, checkWrite } from './bridge-commands.ts';
import type { CommandWatcher } from './execution.ts';
import type { QueuedCommand } from './queued-commands.ts';

/** A command that may try to take a lock. */
interface Attempt {
  readonly claimant: ByteString;
  /** A script's arguments. A holder passes its owner name among them. */
  readonly args: ReadonlySet<ByteString> | undefined;
  readonly mayBeRelease: boolean;
}

interface Tried {
  readonly db: number;
  readonly key: ByteString;
  readonly before: RedisRecord | undefined;
  readonly mayBeRelease: boolean;
}

function attemptOf(name: string, argv: readonly ByteString[]): Attempt | undefined {
  const has = (option: RegExp): boolean => argv.slice(3).some((word) => option.test(word));
  const isConditional = name === 'msetex' ? has(/^nx$/i) : name === 'set' && has(/^ifd?ne$/i);
  const named = isConditional ? [argv[name === 'set' ? 2 : 3]!] : ownerWords(name, argv);
  if (named === undefined) return undefined;
  const words = named.map((word) => word.slice(0, BRIDGED_OWNER_BYTES_MAX));
  const args = SCRIPTS.has(name) ? new Set(argv.slice(3 + Number(argv[2]))) : undefined;
  return { claimant: claimantIn(words), args, mayBeRelease: !!args && !words.some(isNumber) };
}

/** The holder of a record, if a script's arguments name it. */
function namedHolder({ args }: Attempt, record: RedisRecord | undefined): ByteString | undefined {
  if (args === undefined || record === undefined) return undefined;
  const { value } = record;
  const holders = value.kind === 'string' ? [value.text] : value.elements?.map(({ name }) => name);
  return holders?.find((holder) => holder !== '' && args.has(holder));
}

export class StrictAttempts implements CommandWatcher {
  readonly #tx: Transaction;
  /** By database and key. */
  #tried: NameMap<Tried | 'by its holder'> | undefined;
  /** The running script, or the last one that ran. */
  #script: readonly [name: string, argv: readonly ByteString[]] | undefined;
  #scriptAttempt: Attempt | undefined;
  /** A script has called a command on a bridged key. */
  #hasScriptLooked = false;

  constructor(tx: Transaction) {
    this.#tx = tx;
  }

  /** Runs the commands. An attempt that leaves its key unchanged counts as refused. */
  run(commands: readonly QueuedCommand[], run: () => Reply[]): Reply[] {
    // The bridge must know of an attempt before the transaction's first write.
    for (const command of commands) this.#announce(command);
    const replies = run();
    // aioredlock's script reports a taken lock with an error.
    const hasFailed = (reply: Reply): boolean => isError(reply) && !this.#hasScriptLooked;
    if (replies.every((reply) => hasFailed(reply) || isQueued(reply))) return replies;
    for (const tried of this.#tried?.values() ?? []) {
      if (tried === 'by its holder') continue;
      const { db, key, before, mayBeRelease } = tried;
      if (this.#tx.get(keyspaceOf(db), key) !== before) continue;
      this.#tx.bridge.refused(keyspaceOf(db), key, mayBeRelease);
    }
    return replies;
  }

  before(execution: Execution, spec: CommandSpec, argv: readonly ByteString[]): void {
    const { db } = execution;
    const isStrict = this.#tx.bridge.isStrict;
    if (spec.wraps !== undefined) {
      const isHolder =
        isStrict && !raisesFence(argv) && heldLock(execution, argv[1]!)?.token === Number(argv[2]);
      if (isHolder) this.#tx.bridge.renews(keyspaceOf(db), argv[1]!);
      return;
    }
    checkSideKey(execution, spec, argv);
    checkMove(execution, spec, argv);
    const isScript = SCRIPTS.has(spec.name);
    if (isScript) [this.#script, this.#scriptAttempt] = [[spec.name, argv], undefined];
    const bridged = this.#bridgedKeys(db, spec, argv);
    if (bridged.length === 0) return;
    this.#hasScriptLooked ||= execution.inScript === true;
    const script = isScript || execution.inScript ? this.#runningScript() : undefined;
    const isHolder = (key: ByteString): boolean =>
      script !== undefined && namedHolder(script, this.#tx.get(keyspaceOf(db), key)) !== undefined;
    if (isScript) {
      const others = bridged.filter((key) => !isHolder(key));
      if (others.length > 0) checkScript(execution, spec, argv, spec.keysOf!(argv)!, others);
    }
    for (const key of bridged) {
      if (!isScript) checkWrite(execution, spec, key);
      if (isHolder(key)) this.#tx.bridge.renews(keyspaceOf(db), key);
      else if (script && spec.name === 'hget' && argv[2] === 'mode') {
        refuseIfBridged(execution, key, Unserved.ReadWrite);
      }
      // A script need not declare its keys.
      if (script !== undefined && isStrict) this.#tries(db, key, script);
    }
  }

  #runningScript(): Attempt | undefined {
    this.#scriptAttempt ??= this.#script && attemptOf(...this.#script);
    return this.#scriptAttempt;
  }

  #resolve = (argv: readonly ByteString[]) => resolveInLog(argv, this.#tx.featureLevel);

  #bridgedKeys(db: number, spec: CommandSpec, argv: readonly ByteString[]): ByteString[] {
    const keys = keysOf(spec, argv, this.#resolve) ?? [];
    return keys.filter((key) => lockPlaceAt(this.#tx, keyspaceOf(db), key));
  }

  #announce({ db, argv }: QueuedCommand, wrappers = 0): void {
    const spec = this.#resolve(argv);
    if ('kind' in spec) return;
    if (spec.wraps !== undefined) {
      const inner = argv.slice(spec.wraps(argv));
      if (inner.length > 0 && wrappers < WRAPPERS_MAX)
        this.#announce({ db, argv: inner }, wrappers + 1);
      return;
    }
    const bridged = this.#bridgedKeys(db, spec, argv);
    const attempt = bridged.length > 0 ? attemptOf(spec.name, argv) : undefined;
    if (attempt !== undefined) for (const key of bridged) this.#tries(db, key, attempt);
  }

  #tries(db: number, key: ByteString, attempt: Attempt): void {
    const [tx, keyspace, id] = [this.#tx, keyspaceOf(db), `${db}:${key}`];
    if (this.#tried?.has(id)) return;
    this.#tried ??= new NameMap();
    // The holder's own script is not an attempt. A number is too common to identify a holder.
    const holder = namedHolder(attempt, tx.get(keyspace, key));
    if (holder !== undefined && !isNumber(holder)) {
      this.#tried.set(id, 'by its holder');
      return;
    }
    tx.bridge.attempts(keyspace, key, attempt.claimant);
    this.#tried.set(id, {
      db,
      key,
      before: tx.get(keyspace, key),
      mayBeRelease: attempt.mayBeRelease,
    });
  }
}
