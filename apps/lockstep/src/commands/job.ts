// The process handling that `lockstep lock` and `lockstep elect` share.
import { type ChildProcess, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { constants } from 'node:os';
import { isatty } from 'node:tty';
import { fileURLToPath } from 'node:url';
import { monotonicMs } from '../client/deadline.ts';
import { EXIT_CODES } from '../exit-code.ts';
import { hasTerminal, isInForeground, NO_PID, ProcessTree } from './process-tree.ts';

const JOB_VARIABLE_PREFIX = 'LOCKSTEP_JOB_';

const EXIT_NOT_EXECUTABLE = EXIT_CODES.notExecutable.code;
const EXIT_NOT_FOUND = EXIT_CODES.notFound.code;

/** Signals that ask to stop. The command gets them, and the lock is held until it has ended. */
const STOP_SIGNALS = ['SIGHUP', 'SIGINT', 'SIGQUIT', 'SIGTERM'] as const;
/** Other signals that would end this process. They are only passed on. */
const OTHER_SIGNALS = ['SIGUSR1', 'SIGUSR2', 'SIGALRM', 'SIGVTALRM', 'SIGXCPU', 'SIGIO'] as const;

/** From SIGTERM to SIGKILL: a fifth of the TTL, and at most this. */
export const GRACE_MS_MAX = 10_000;
/** The same when the lock is already gone, so that another holder may be running. */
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
    // This process may be suspended as soon as the command runs, so the deadline goes first.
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

  get wasAskedToStop(): boolean {
    return this.#askedToStop;
  }

  /** The exit code. After a signal it comes when the command's children have ended too. */
  ended(graceMs: number): Promise<number> {
    return new Promise((resolve) => {
      this.#child.on('error', ({ code, message }: NodeJS.ErrnoException) => {
        // A running command reports signals that could not be sent in the same way.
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
      // Note the children while their parent is still there.
      this.#tree?.list();
    }
    // The terminal has sent Ctrl-C or Ctrl-\ to the command too, and a second one means "hurry".
    const isKey = signal === 'SIGINT' || signal === 'SIGQUIT';
    if (isKey && this.#sharesTerminal && isatty(0) && isInForeground()) return;
    this.#child.kill(signal);
  }

  /** Tells the watchdog when to kill the command unless this is called again. */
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
