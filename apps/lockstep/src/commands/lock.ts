import { type ChildProcess, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { constants, hostname } from 'node:os';
import { isatty } from 'node:tty';
import { fileURLToPath } from 'node:url';
import { printable } from '@lockstep/model';
import { setLongTimer } from '@lockstep/replica/node/ports';
import { monotonicMs } from '../client/deadline.ts';
import { LockLease, type LockOptions } from '../client/lock-lease.ts';
import { EXIT_CODES } from '../exit-code.ts';
import { hasTerminal, isInForeground, NO_PID, ProcessTree } from './process-tree.ts';

/** Exit codes of our own; the command's code is passed on otherwise. */
const EXIT_TIMED_OUT = EXIT_CODES.timedOut.code;
const EXIT_LOST = EXIT_CODES.lost.code;
const EXIT_NOT_EXECUTABLE = EXIT_CODES.notExecutable.code;
const EXIT_NOT_FOUND = EXIT_CODES.notFound.code;

/** Signals that ask to stop. The command gets them, and the lock is held until it has ended. */
const STOP_SIGNALS = ['SIGHUP', 'SIGINT', 'SIGQUIT', 'SIGTERM'] as const;
/** Other signals that would end this process. They are only passed on. */
const OTHER_SIGNALS = ['SIGUSR1', 'SIGUSR2', 'SIGALRM', 'SIGVTALRM', 'SIGXCPU', 'SIGIO'] as const;

/** From SIGTERM to SIGKILL: a fifth of the TTL, and at most this. */
const GRACE_MS_MAX = 10_000;
/** The same when the lock is already gone, so that another holder may be running. */
const GRACE_AFTER_LOSS_MS_MAX = 1000;
/** SIGKILL comes this share of the TTL before the lease can end, for clock drift and scheduling. */
const MARGIN = 0.1;

const say = (text: string): void => console.error(`lockstep lock: ${printable(text)}`);
const exitCodeFor = (signal: NodeJS.Signals): number => 128 + constants.signals[signal];

/**
 * Takes the lock, runs the command with LOCKSTEP_TOKEN, LOCKSTEP_LOCK and LOCKSTEP_OWNER in its
 * environment, and releases the lock. When renewals fail, the command and its children are stopped
 * before the lease can have ended. Returns the exit code.
 */
export async function runLocked(
  name: string,
  command: readonly string[],
  options: LockOptions,
): Promise<number> {
  const owner = `${hostname()}:${process.pid}:${randomUUID()}`;
  const lease = new LockLease(name, owner, options);
  // A closed terminal or pipe must not end this process while the command runs.
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => undefined);
  let onSignal: (signal: NodeJS.Signals) => void;
  const interrupted = new Promise<NodeJS.Signals>((resolve) => {
    onSignal = resolve;
  });
  for (const signal of [...STOP_SIGNALS, ...OTHER_SIGNALS]) {
    process.on(signal, () => onSignal(signal));
  }

  const acquired = await Promise.race([lease.acquire(), interrupted]).catch(async (error) => {
    await lease.release();
    const { message } = error as Error;
    const hint = '; give the password with --password or LOCKSTEP_REDIS_PASSWORD';
    throw new Error(message.startsWith('NOAUTH') ? message.replace(/\.$/, '') + hint : message);
  });
  if (acquired !== true) {
    await lease.release();
    if (acquired !== false) return exitCodeFor(acquired);
    const outcome = lease.failures.length === 0 ? 'was not free' : 'could not be acquired';
    say(`'${name}' ${outcome} within ${options.waitMs} ms${failuresOf(lease)}`);
    return EXIT_TIMED_OUT;
  }

  const graceMs = Math.min(options.ttlMs / 5, GRACE_MS_MAX);
  const killAt = (): number => lease.untilMs - options.ttlMs * MARGIN;
  const job =
    command.length === 0 ? undefined : new Job(command, name, owner, lease.token, killAt());
  if (job !== undefined) onSignal = (signal) => job.forward(signal);
  else console.log(`holding '${printable(name)}' with token ${lease.token}; Ctrl-C releases it`);
  const lost = new Promise<Loss>((resolve) => {
    let cancel = (): void => undefined;
    const renewed = (): void => {
      job?.allowUntil(killAt());
      cancel();
      cancel = setLongTimer(killAt() - graceMs - monotonicMs(), () =>
        resolve({ why: `no renewal was confirmed in time${failuresOf(lease)}`, graceMs }),
      );
    };
    renewed();
    const why = 'it expired or was taken';
    const short = Math.min(graceMs, GRACE_AFTER_LOSS_MS_MAX);
    lease.keep({ renewed, lost: () => resolve({ why, graceMs: short }) });
  });

  const end = await Promise.race([lost, job?.ended(graceMs) ?? interrupted.then(() => 0)]);
  // After a suspension the command's exit may be seen before the timer that is overdue.
  const isLate = monotonicMs() >= killAt();
  const loss = typeof end !== 'number' ? end : isLate ? SUSPENDED : undefined;
  if (loss !== undefined) {
    const stopped = job?.stop(Math.min(killAt(), monotonicMs() + loss.graceMs));
    say(`'${name}' (token ${lease.token}) is lost: ${loss.why}`);
    await stopped;
  }
  job?.dismissWatchdog();
  if (!(await lease.release()) && loss === undefined) {
    say(`could not release '${name}'; it expires within ${options.ttlMs} ms`);
  }
  return loss === undefined ? (end as number) : EXIT_LOST;
}

interface Loss {
  readonly why: string;
  readonly graceMs: number;
}

const SUSPENDED: Loss = { why: 'this process was suspended and did not renew it', graceMs: 0 };

const failuresOf = ({ failures }: LockLease): string =>
  failures.length === 0 ? '' : ` (${failures.join('; ')})`;

/** The command, its children and its watchdog. */
class Job {
  readonly #child: ChildProcess;
  readonly #watchdog: ChildProcess;
  readonly #tree: ProcessTree | undefined;
  readonly #sharesTerminal = hasTerminal();
  #askedToStop = false;

  constructor(
    command: readonly string[],
    name: string,
    owner: string,
    token: number,
    killAtMs: number,
  ) {
    const [program = '', ...args] = command;
    const marker = `LOCKSTEP_OWNER=${owner}`;
    const script = fileURLToPath(new URL('./lock-watchdog.js', import.meta.url));
    this.#watchdog = spawn(process.execPath, [script, marker], {
      stdio: ['pipe', 'ignore', 'ignore'],
      detached: true,
    });
    this.#watchdog.on('error', (error) => say(`could not start the watchdog: ${error.message}`));
    this.#watchdog.stdin?.on('error', () => undefined);
    // This process may be suspended as soon as the command runs, so the deadline goes first.
    this.#watchdog.stdin?.write(`${NO_PID} ${killAtMs}\n`);
    const variables = { LOCKSTEP_LOCK: name, LOCKSTEP_OWNER: owner, LOCKSTEP_TOKEN: String(token) };
    this.#child = spawn(program, args, {
      stdio: 'inherit',
      env: { ...process.env, ...variables },
      // Node makes a process group only with a new session, which would lose the terminal.
      detached: !this.#sharesTerminal,
    });
    const { pid } = this.#child;
    this.#tree = pid === undefined ? undefined : new ProcessTree(pid, marker);
  }

  /** The exit code. After a signal it comes when the command's children have ended too. */
  ended(graceMs: number): Promise<number> {
    return new Promise((resolve) => {
      this.#child.on('error', ({ code, message }: NodeJS.ErrnoException) => {
        // A running command reports signals that could not be sent in the same way.
        if (this.#child.pid !== undefined) return;
        say(`${this.#child.spawnfile}: ${code === 'ENOENT' ? 'command not found' : message}`);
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
