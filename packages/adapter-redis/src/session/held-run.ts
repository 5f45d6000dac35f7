import { noteProgress } from '@lockstep/model';
import { permissionLost } from '../acl/access.ts';
import { auth, hello, select } from '../commands/connection.ts';
import { guard } from '../commands/fencing.ts';
import { caching, track } from '../commands/tracking.ts';
import type { ClientSession, HeldCommand, LocalCommand } from '../local/client-session.ts';
import { guardedWords } from '../local/locks/news.ts';
import { type SessionOptions, TrialOptions } from '../local/session-options.ts';
import { remembersReads } from '../local/tracking.ts';
import type { LocalStep, QueuedCommand } from '../procedures/queued-commands.ts';
import type { ClientIdentity } from '../state/command.ts';
import { error, isError, type Reply } from '../wire/reply.ts';
import { mayRunScript, withAdminRight } from './administration.ts';
import { forbids } from './command-checks.ts';
import { runLocal } from './held-commands.ts';

/** Inside MULTI, Redis allows SUBSCRIBE and PSUBSCRIBE, but not these. */
const NOT_IN_MULTI: ReadonlyMap<string, Reply> = new Map([
  ['ssubscribe', error("ERR SSUBSCRIBE isn't allowed for a DENY BLOCKING client")],
  ['monitor', error("ERR MONITOR isn't allowed for DENY BLOCKING client")],
]);

/** Connection commands that affect how later commands enter the log. */
const CHOICES: ReadonlyMap<string, LocalCommand<SessionOptions>> = new Map([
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
}

/**
 * Runs the commands of a MULTI, from EXEC to its reply. Data commands go into one log entry.
 * Connection commands run in order among that entry's events, so a SUBSCRIBE receives only the
 * messages published after it.
 */
export class HeldRun {
  readonly commands: QueuedCommand[] = [];
  readonly steps: LocalStep[] = [];
  readonly client: ClientIdentity | undefined;
  /** What CLIENT FENCE adds to the commands: each write names the lock. */
  guardBytes = 0;
  readonly #session: ClientSession;
  readonly #steps: Step[] = [];
  readonly #replies: Reply[] = [];
  readonly #changesProtocol: boolean;
  #resultsTaken = 0;

  constructor(session: ClientSession, held: readonly HeldCommand[]) {
    this.#session = session;
    this.#changesProtocol = held.some(({ spec }) => spec.name === 'hello');
    const trial = new TrialOptions(session);
    for (const one of held) this.#plan(trial, one);
    const hasScript = held.some(({ spec }) => mayRunScript(spec));
    const identity = hasScript ? withAdminRight(session, session.identity) : session.identity;
    const isNamed = this.steps.length > 0 || held.some(({ spec }) => spec.identified === true);
    if (remembersReads(session)) this.client = { ...identity, tracked: true };
    else this.client = isNamed ? identity : undefined;
  }

  #plan(trial: TrialOptions, { spec, argv }: HeldCommand): void {
    noteProgress();
    const local = CHOICES.get(spec.name);
    if (local !== undefined && forbids(trial, spec, { argv: () => [...argv] }) === undefined) {
      runLocal(trial, { local }, argv);
    }
    const { db, principal, lockInterest } = trial;
    const tracked = remembersReads(trial);
    this.#steps.push({ spec, argv, db });
    if (spec.local === undefined) {
      const words = guardedWords(lockInterest, spec, argv);
      if (words !== argv) this.guardBytes += lockInterest.guard!.key.length;
      this.commands.push({ db, argv: words });
    } else this.steps.push({ after: this.commands.length, principal, tracked });
  }

  /** Whether the transaction has a connection command. */
  get hasOwn(): boolean {
    return this.commands.length < this.#steps.length;
  }

  /** Completes the data commands up to the next connection command, then runs that command. */
  runLocalStep(results: readonly Reply[]): void {
    while (this.#replies.length < this.#steps.length) {
      const step = this.#steps[this.#replies.length]!;
      const isOwn = step.spec.local !== undefined;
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
    while (this.#replies.length < this.#steps.length) this.runLocalStep(results);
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
    if (spec.name === 'client|tracking') session.server.tracking.notifyReaders();
    return NOT_IN_MULTI.get(spec.name) ?? runLocal(session, spec, argv);
  }

  #complete({ spec, argv, db }: Step, result: Reply): Reply {
    const session = this.#session;
    if (spec.completed === undefined || isError(result)) return result;
    return spec.completed(session, argv, result, db);
  }
}
