// The process handling that `lockstep lock` and `lockstep elect` share.
import { type ChildProcess, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { constants } from 'node:os';
import { isatty } from 'node:tty';
import { fileURLToPath } from 'node:url';
import { monotonicMs } from '../../../client/deadline.ts';
import { EXIT_CODES } from '../../../exit-code.ts';
import { hasTerminal, isInForeground, NO_PID, ProcessTree } from './process-tree.ts';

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

/** Keeps this process alive through the signals that would end it, and reports them. */
export function catchSignals(listener: (signal: NodeJS.Signals) => void): void {
  // A closed terminal or pipe must not end this process while the command runs.
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => undefined);
  for (const signal of [...STOP_SIGNALS, ...OTHER_SIGNALS]) {
    process.on(signal, () => listener(signal));
  }
}

/** The command, its children and its watchdog. */
export class Job {
  readonly #child: ChildProcess;
  readonly #watchdog: ChildProcess;
  readonly #tree: ProcessTree | undefined;
  readonly #sharesTerminal = hasTerminal();
  readonly #say: (text: string) => void;
  #askedToStop = false;

  constructor(
    command: readonly string[],
    name: string,
    owner: string,
    token: number,
    killAtMs: number,
    say: (text: string) => void,
  ) {
    this.#say = say;
    const [program = '', ...args] = command;
    // A nested `lockstep lock` replaces LOCKSTEP_OWNER, but passes this variable on.
    const own = `${JOB_VARIABLE_PREFIX}${randomBytes(8).toString('hex').toUpperCase()}`;
    const markers = [`LOCKSTEP_OWNER=${owner}`, `${own}=`];
    const script = fileURLToPath(new URL('./lock-watchdog.js', import.meta.url));
    this.#watchdog = spawn(process.execPath, [script, ...markers], {
      stdio: ['pipe', 'ignore', 'ignore'],
      detached: true,
    });
    this.#watchdog.on('error', (error) => say(`could not start the watchdog: ${error.message}`));
    if (this.#watchdog.pid === undefined) {
      throw new Error('the command was not started, because its watchdog process could not be');
    }
    this.#watchdog.stdin?.on('error', () => undefined);
    // This process may be suspended once the command runs, so send the deadline first.
    this.#watchdog.stdin?.write(`${NO_PID} ${killAtMs}\n`);
    const variables = { LOCKSTEP_LOCK: name, LOCKSTEP_OWNER: owner, LOCKSTEP_TOKEN: String(token) };
    this.#child = spawn(program, args, {
      stdio: 'inherit',
      env: { ...process.env, ...variables, [own]: '1' },
      // Node makes a process group only with a new session, which would lose the terminal.
      detached: !this.#sharesTerminal,
    });
    const { pid } = this.#child;
    this.#tree = pid === undefined ? undefined : new ProcessTree(pid, markers);
  }

  get hasStarted(): boolean {
    return this.#tree !== undefined;
  }

  get wasAskedToStop(): boolean {
    return this.#askedToStop;
  }

  /** The exit code. After a signal it comes when the command's children have ended too. */
  ended(graceMs: number): Promise<number> {
    return new Promise((resolve) => {
      this.#child.on('error', ({ code, message }: NodeJS.ErrnoException) => {
        // For a running command, this event only means that a signal could not be sent.
        if (this.#child.pid !== undefined) return;
        this.#say(`${this.#child.spawnfile}: ${code === 'ENOENT' ? 'command not found' : message}`);
        resolve(code === 'ENOENT' ? EXIT_NOT_FOUND : EXIT_NOT_EXECUTABLE);
      });
      this.#child.on('exit', async (code, signal) => {
        // A command that ends by itself may leave a daemon behind on purpose.
        if (signal !== null || this.#askedToStop) await this.stop(monotonicMs() + graceMs);
        resolve(code ?? exitCodeFor(signal!));
      });
    });
  }

  forward(signal: NodeJS.Signals): void {
    if ((STOP_SIGNALS as readonly string[]).includes(signal)) {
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
    if (this.#tree !== undefined) this.#watchdog.stdin?.write(`${this.#child.pid} ${killAtMs}\n`);
  }

  async stop(killAtMs: number): Promise<void> {
    await this.#tree?.stop(killAtMs);
  }

  dismissWatchdog(): void {
    this.#watchdog.kill('SIGKILL');
  }
}
