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

/** Members below this feature level cannot decode `turns` or the `tracked` flag. */
const TURNS_LEVEL = 2;

/** Inside MULTI, Redis allows SUBSCRIBE and PSUBSCRIBE, but not these. */
const NOT_IN_MULTI: ReadonlyMap<string, Reply> = new Map([
  ['ssubscribe', error("ERR SSUBSCRIBE isn't allowed for a DENY BLOCKING client")],
  ['monitor', error("ERR MONITOR isn't allowed for DENY BLOCKING client")],
]);

/** Connection commands that affect how later commands enter the log. */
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
  /** Whether CLIENT TRACKING remembers the keys that it reads. */
  readonly tracked: boolean;
}

/**
 * Runs the commands of a MULTI, from EXEC to its reply. Data commands go into one log entry.
 * Connection commands run in order among that entry's events, so a SUBSCRIBE receives only the
 * messages published after it.
 */
export class HeldRun {
  readonly commands: QueuedCommand[] = [];
  readonly turns: Turn[] = [];
  readonly client: ClientIdentity | undefined;
  readonly #session: DoorSession;
  readonly #steps: Step[] = [];
  readonly #replies: Reply[] = [];
  /** Apply emits `turn` and `read` events. If false, this work is done after apply. */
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

  /** Whether the transaction has a connection command. */
  get hasOwn(): boolean {
    return this.commands.length < this.#steps.length;
  }

  /** Completes the data commands up to the next connection command, then runs that command. */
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

  /** Builds the reply of EXEC from the results of the entry. */
  finish(results: readonly Reply[]): Reply {
    while (this.#replies.length < this.#steps.length) this.takeTurn(results);
    // CLIENT CACHING inside MULTI lasts only until the end of the transaction.
    if (this.hasOwn) this.#session.caching = undefined;
    return this.#replies;
  }

  /** Checks the ACL again: it may have changed since the command was queued. */
  #run({ spec, argv }: Step): Reply {
    const session = this.#session;
    const refusal = forbids(session, spec, { argv: () => [...argv] });
    if (refusal !== undefined) {
      session.denied(refusal, 'multi');
      return error(permissionLost(refusal));
    }
    // Send pending invalidations under the old tracking mode.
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
