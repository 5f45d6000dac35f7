// The process handling that `lockstep lock`, `elect`, `schedule` and `crontab` share.
import type { ChildProcess } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { constants } from 'node:os';
import { isatty } from 'node:tty';
import { monotonicMs } from '../../../client/deadline.ts';
import { EXIT_CODES } from '../../../exit-code.ts';
import { reapOrphans, startChild } from './children.ts';
import { hasTerminal, isInForeground, NO_PID, ProcessTree } from './process-tree.ts';
import { Streams } from './streams.ts';
import { dismiss, watch } from './watchdog.ts';

const JOB_VARIABLE_PREFIX = 'LOCKSTEP_JOB_';

const EXIT_NOT_EXECUTABLE = EXIT_CODES.notExecutable.code;
const EXIT_NOT_FOUND = EXIT_CODES.notFound.code;

/** These are forwarded to the command, and the lock is held until the command has exited. */
const STOP_SIGNALS = ['SIGHUP', 'SIGINT', 'SIGQUIT', 'SIGTERM'] as const;
/** Other signals that would end this process. They are only passed on. */
const OTHER_SIGNALS = ['SIGUSR1', 'SIGUSR2', 'SIGALRM', 'SIGVTALRM', 'SIGXCPU', 'SIGIO'] as const;

/** The time from SIGTERM to SIGKILL is a fifth of the TTL, up to this limit. */
export const GRACE_MS_MAX = 10_000;
/** The limit once the lock is gone, because another holder may already be running. */
export const GRACE_AFTER_LOSS_MS_MAX = 1000;
/** SIGKILL comes this share of the TTL before the lease can end, for clock drift and scheduling. */
export const MARGIN = 0.1;

export const exitCodeFor = (signal: NodeJS.Signals): number => 128 + constants.signals[signal];

export const isStopSignal = (signal: NodeJS.Signals): boolean =>
  (STOP_SIGNALS as readonly string[]).includes(signal);

/** Keeps this process alive through the signals that would end it, and reports them. */
export function catchSignals(
  say: (text: string) => void,
  listener: (signal: NodeJS.Signals) => void,
): void {
  reapOrphans(say);
  // A closed terminal or pipe must not end this process while the command runs.
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => undefined);
  for (const signal of [...STOP_SIGNALS, ...OTHER_SIGNALS]) {
    process.on(signal, () => listener(signal));
  }
}

export interface Launch {
  readonly command: readonly string[];
  /** In place of this process's environment and directory. */
  readonly env?: NodeJS.ProcessEnv;
  readonly cwd?: string;
  /** A command with input of its own, even an empty one, also gets no terminal. */
  readonly input?: string;
  readonly keepsOutput?: boolean | undefined;
}

/** The command and its children, under the eyes of the watchdog. */
export class Job {
  readonly streams: Streams;
  readonly #child: ChildProcess;
  readonly #markers: readonly string[];
  readonly #tree: ProcessTree | undefined;
  readonly #sharesTerminal: boolean;
  readonly #say: (text: string) => void;
  #askedToStop = false;
  #termination: Promise<void> | undefined;
  #whyNotStarted: string | undefined;

  constructor(
    launch: Launch,
    name: string,
    owner: string,
    token: number,
    killAtMs: number,
    say: (text: string) => void,
  ) {
    this.#say = say;
    const { command, env = process.env, cwd, input, keepsOutput = false } = launch;
    const [program = '', ...args] = command;
    // A nested `lockstep lock` replaces LOCKSTEP_OWNER, but passes this variable on.
    const own = `${JOB_VARIABLE_PREFIX}${randomBytes(8).toString('hex').toUpperCase()}`;
    this.#markers = [`LOCKSTEP_OWNER=${owner}`, `${own}=`];
    // This process may be suspended once the command runs, so send the deadline first.
    if (!watch(this.#markers, NO_PID, killAtMs)) {
      throw new Error('the command was not started, because its watchdog process could not be');
    }
    const variables = { LOCKSTEP_LOCK: name, LOCKSTEP_OWNER: owner, LOCKSTEP_TOKEN: String(token) };
    this.#sharesTerminal = input === undefined && hasTerminal();
    this.streams = new Streams(input, keepsOutput);
    let child: ChildProcess | undefined;
    try {
      child = startChild(program, args, {
        stdio: this.streams.stdio,
        env: { ...env, ...variables, [own]: '1' },
        cwd,
        // Node makes a process group only with a new session, which would lose the terminal.
        detached: !this.#sharesTerminal,
      });
    } catch (error) {
      this.dismissWatchdog();
      throw new Error(`${program}: ${(error as Error).message}`);
    } finally {
      this.streams.connect(child);
    }
    this.#child = child;
    this.#tree = child.pid === undefined ? undefined : new ProcessTree(child.pid, this.#markers);
  }

  get whyNotStarted(): string | undefined {
    return this.#whyNotStarted;
  }

  get wasAskedToStop(): boolean {
    return this.#askedToStop;
  }

  get hasExited(): boolean {
    return (this.#child.exitCode ?? this.#child.signalCode) !== null;
  }

  /** The exit code. After a signal it comes when the command's children have ended too. */
  ended(graceMs: number): Promise<number> {
    return new Promise((resolve) => {
      this.#child.on('error', ({ code, message }: NodeJS.ErrnoException) => {
        // For a running command, this event only means that a signal could not be sent.
        if (this.#child.pid !== undefined) return;
        const why = code === 'ENOENT' ? 'command not found' : message;
        this.#whyNotStarted = `${this.#child.spawnfile}: ${why}`;
        this.#say(this.#whyNotStarted);
        resolve(code === 'ENOENT' ? EXIT_NOT_FOUND : EXIT_NOT_EXECUTABLE);
      });
      this.#child.on('exit', async (code, signal) => {
        // A command that ends by itself may leave a daemon behind on purpose.
        if (signal !== null || this.#askedToStop) {
          await (this.#termination ?? this.stop(monotonicMs() + graceMs));
        }
        resolve(code ?? exitCodeFor(signal!));
      });
    });
  }

  /** SIGTERM to the whole tree, and SIGKILL to what is left of it after 10 s. */
  terminate(): void {
    this.#askedToStop = true;
    this.#termination ??= this.stop(monotonicMs() + GRACE_MS_MAX);
  }

  forward(signal: NodeJS.Signals): void {
    if (isStopSignal(signal)) {
      this.#askedToStop = true;
      // Record the children while their parent is still alive.
      this.#tree?.list();
    }
    // The terminal already sent Ctrl-C or Ctrl-\ to the command. A second may cut its cleanup.
    const isKey = signal === 'SIGINT' || signal === 'SIGQUIT';
    if (isKey && this.#sharesTerminal && isatty(0) && isInForeground()) return;
    this.#child.kill(signal);
  }

  /** Sets the time at which the watchdog kills the command. A later call replaces it. */
  allowUntil(killAtMs: number): void {
    if (this.#tree !== undefined) watch(this.#markers, this.#child.pid!, killAtMs);
  }

  async stop(killAtMs: number): Promise<void> {
    await this.#tree?.stop(killAtMs);
  }

  dismissWatchdog(): void {
    dismiss(this.#markers);
  }
}
