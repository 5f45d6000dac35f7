import { permissionLost } from '../acl/access.ts';
import { auth, hello, select } from '../commands/connection.ts';
import { guard } from '../commands/fencing.ts';
import { caching, track } from '../commands/tracking.ts';
import type { DoorCommand, DoorSession, HeldCommand } from '../local/door-session.ts';
import { guardedWords } from '../local/lock-news.ts';
import { type Standing, TrialStanding } from '../local/standing.ts';
import { remembersReads } from '../local/tracking.ts';
import type { QueuedCommand, Turn } from '../procedures/queued-commands.ts';
import { declaredReads } from '../procedures/tracked-execution.ts';
import type { ClientIdentity } from '../state/command.ts';
import { error, isError, type Reply } from '../wire/reply.ts';
import { mayRunScript, withStanding } from './administration.ts';
import { forbids } from './admission.ts';
import { runAtDoor } from './held-commands.ts';

/** Members of the first release know neither turns nor a mark for a client that tracks. */
const TURNS_LEVEL = 2;

/** Redis lets a transaction listen to channels and patterns only. */
const NOT_IN_MULTI: ReadonlyMap<string, Reply> = new Map([
  ['ssubscribe', error("ERR SSUBSCRIBE isn't allowed for a DENY BLOCKING client")],
  ['monitor', error("ERR MONITOR isn't allowed for DENY BLOCKING client")],
]);

/** Commands that decide how those behind them enter the log. */
const CHOICES: ReadonlyMap<string, DoorCommand<Standing>> = new Map([
  ['select', select],
  ['auth', auth],
  ['hello', hello],
  ['client|tracking', track],
  ['client|caching', caching],
  ['client|fence', guard],
]);

interface Step extends HeldCommand {
  readonly db: number;
  /** What it reads is to be remembered. */
  readonly tracked: boolean;
}

/**
 * What MULTI held, from EXEC to its reply. Commands on data become one entry. Those of the
 * connection itself have their turns among the events of that entry, so that a subscription hears
 * what is published behind it, and nothing before.
 */
export class HeldRun {
  readonly commands: QueuedCommand[] = [];
  readonly turns: Turn[] = [];
  readonly client: ClientIdentity | undefined;
  readonly #session: DoorSession;
  readonly #steps: Step[] = [];
  readonly #replies: Reply[] = [];
  /** The log tells of turns and reads; else all is done behind it, by what commands declare. */
  readonly #isTold: boolean;
  readonly #changesProtocol: boolean;
  #resultsTaken = 0;

  constructor(session: DoorSession, held: readonly HeldCommand[]) {
    this.#session = session;
    this.#isTold = session.door.replica.state.featureLevel >= TURNS_LEVEL;
    this.#changesProtocol = held.some(({ spec }) => spec.name === 'hello');
    const trial = new TrialStanding(session);
    for (const one of held) this.#plan(trial, one);
    const hasScript = held.some(({ spec }) => mayRunScript(spec));
    const identity = hasScript ? withStanding(session, session.identity) : session.identity;
    const isNamed = this.turns.length > 0 || held.some(({ spec }) => spec.identified === true);
    if (this.#isTold && remembersReads(session)) this.client = { ...identity, tracked: true };
    else this.client = isNamed ? identity : undefined;
  }

  #plan(trial: TrialStanding, { spec, argv }: HeldCommand): void {
    const door = CHOICES.get(spec.name);
    if (door !== undefined && forbids(trial, spec, { argv: () => [...argv] }) === undefined) {
      runAtDoor(trial, { door }, argv);
    }
    const { db, principal, lockInterest } = trial;
    const tracked = remembersReads(trial);
    this.#steps.push({ spec, argv, db, tracked });
    if (spec.door === undefined) {
      this.commands.push({ db, argv: guardedWords(lockInterest, spec, argv) });
    } else if (this.#isTold) this.turns.push({ after: this.commands.length, principal, tracked });
  }

  /** Whether any of them is the connection's own. */
  get hasOwn(): boolean {
    return this.commands.length < this.#steps.length;
  }

  /** Goes on up to the next command of the connection itself, and runs that. */
  takeTurn(results: readonly Reply[]): void {
    while (this.#replies.length < this.#steps.length) {
      const step = this.#steps[this.#replies.length]!;
      const isOwn = step.spec.door !== undefined;
      const reply = isOwn ? this.#run(step) : this.#complete(step, results[this.#resultsTaken++]!);
      const { protocol } = this.#session;
      this.#replies.push(
        this.#changesProtocol ? { kind: 'many', items: [reply], protocol } : reply,
      );
      if (isOwn) return;
    }
  }

  /** The reply of EXEC, from the results of the entry. */
  finish(results: readonly Reply[]): Reply {
    while (this.#replies.length < this.#steps.length) this.takeTurn(results);
    // A CLIENT CACHING among them ends with the transaction.
    if (this.hasOwn) this.#session.caching = undefined;
    return this.#replies;
  }

  /** Its user may have lost the right to it meanwhile. */
  #run({ spec, argv }: Step): Reply {
    const session = this.#session;
    const refusal = forbids(session, spec, { argv: () => [...argv] });
    if (refusal !== undefined) {
      session.denied(refusal, 'multi');
      return error(permissionLost(refusal));
    }
    // What has changed so far is told as the connection wanted it so far.
    if (spec.name === 'client|tracking') session.door.tracking.tellReaders();
    return NOT_IN_MULTI.get(spec.name) ?? runAtDoor(session, spec, argv);
  }

  #complete({ spec, argv, db, tracked }: Step, result: Reply): Reply {
    const session = this.#session;
    if (tracked && !this.#isTold) {
      session.door.tracking.remember(
        session,
        declaredReads(session.door.replica.state, spec, argv),
      );
    }
    if (spec.completed === undefined || isError(result)) return result;
    return spec.completed(session, argv, result, db);
  }
}
