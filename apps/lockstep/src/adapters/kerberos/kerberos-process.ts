// Runs the GSSAPI library in a child process. Its calls block, and it parses bytes from
// unauthenticated clients. So a slow keytab or a crash in it must not reach the member.
import { type ChildProcess, fork, spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import type { Answer, CheckResult, Outcome, Question } from './messages.ts';

const SCRIPT = fileURLToPath(new URL('./process-main.js', import.meta.url));
const CHECK_MS_MAX = 60_000;
/** A process that has questions, and answers none for a whole interval, is replaced. */
const SILENCE_MS = 15_000;
/** A client that has gone leaves its question behind, so no connection limit bounds these. */
const WAITING_MAX = 10_000;
const WAITING_BYTES_MAX = 64 * 1024 * 1024;

/** Blocks, so call it only before the member serves. */
export function checkKerberos(env: NodeJS.ProcessEnv, principal: string, realm = ''): CheckResult {
  const options = { env, encoding: 'utf8', timeout: CHECK_MS_MAX, killSignal: 'SIGKILL' } as const;
  const ended = spawnSync(process.execPath, [SCRIPT, 'check', principal, realm], options);
  const result = ended.status === 0 ? /^\{"(principal|failed)".*/m.exec(ended.stdout) : null;
  if (result !== null) return JSON.parse(result[0]) as CheckResult;
  const why = ended.error?.message ?? `its process ended with ${ended.signal ?? ended.status}`;
  return { failed: 'library', why };
}

const temporary = (failure: string): Outcome => ({ failure, isTemporary: true });

/** It keeps no member alive, and ends with the member. */
export class KerberosProcess {
  readonly #env: NodeJS.ProcessEnv;
  readonly #principal: string;
  readonly #waiting = new Map<number, { bytes: number; done: (outcome: Outcome) => void }>();
  #waitingBytes = 0;
  #child: ChildProcess | undefined;
  #isSuspect = false;

  constructor(env: NodeJS.ProcessEnv, principal: string) {
    this.#env = env;
    this.#principal = principal;
  }

  /** Starts the process unless it runs. */
  start(): void {
    if (this.#child !== undefined) return;
    const child = fork(SCRIPT, ['serve', this.#principal], {
      execArgv: [],
      env: this.#env,
      serialization: 'advanced',
      stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
    });
    const watch = setInterval(() => {
      if (this.#isSuspect) end('does not answer');
      else this.#isSuspect = this.#waiting.size > 0;
    }, SILENCE_MS).unref();
    const end = (how: string): void => {
      if (this.#child !== child) return;
      this.#child = undefined;
      clearInterval(watch);
      child.kill('SIGKILL');
      const outcome = temporary(`the Kerberos process ${how}`);
      for (const login of [...this.#waiting.keys()]) this.#answer(login, outcome);
    };
    this.#child = child;
    child.on('message', (answer: Answer) => this.#answer(answer.login, answer));
    child.on('error', ({ message }) => end(`has failed (${message})`));
    child.on('exit', (code, signal) => end(`ended with ${signal ?? code}`));
    child.unref();
    child.channel?.unref();
  }

  /** Calls `done` once. A login has at most one open question. */
  ask(question: Question, done: (outcome: Outcome) => void): void {
    const bytes = question.token.length;
    const isFull = this.#waiting.size >= WAITING_MAX || this.#waitingBytes >= WAITING_BYTES_MAX;
    this.#waiting.set(question.login, { bytes, done });
    this.#waitingBytes += bytes;
    try {
      if (isFull) throw new Error('too many logins are waiting');
      this.start();
      this.#child!.send(question);
    } catch (error) {
      this.#waiting.delete(question.login);
      this.#waitingBytes -= bytes;
      done(temporary((error as Error).message));
    }
  }

  #answer(login: number, outcome: Outcome): void {
    const waiting = this.#waiting.get(login);
    if (waiting === undefined) return;
    this.#isSuspect = false;
    this.#waiting.delete(login);
    this.#waitingBytes -= waiting.bytes;
    waiting.done(outcome);
  }
}
