// A driver is a process that runs the lock libraries of one language. It reads these lines:
//
//   ID open FILE RECIPE ARGUMENTS   makes a contender; for Java, FILE is a class, and RECIPE is optional
//   ID CALL ARGUMENTS               calls the contender
//
// It answers each with `ID ok`, `ID no` or `ID error TEXT`, and may write `ID saw EVENT TEXT` at any
// time. Contenders run concurrently. libraries.ts has the calls of the clients under faults.
import type { ChildProcess } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { clientEnvironment, spawnTied } from '../../support/processes.ts';

/** One contender. It has at most one request under way. */
export interface Caller {
  readonly id: string;
  /** Resolves to false for `no`, and rejects with the text of an error. */
  ask(request: string): Promise<boolean>;
}

export type Listener = (event: string, text: string) => void;

export class Driver {
  readonly process: ChildProcess;
  /** Its working directory, for compiled classes. */
  readonly #directory = mkdtempSync(join(tmpdir(), 'lockstep-driver-'));
  readonly #listeners: Listener[] = [];
  readonly #waiting: ((answer: string) => void)[] = [];
  #lastWords: string | undefined;

  constructor([program = '', ...args]: readonly string[], env: NodeJS.ProcessEnv = {}) {
    const options = { cwd: this.#directory, env: { ...clientEnvironment(), ...env } };
    this.process = spawnTied(program, args, options);
    this.process.stdin!.on('error', () => undefined);
    // Other lines are a library's or a virtual machine's own warnings.
    createInterface(this.process.stdout!).on('line', (line) => {
      const [, id, answer, event, text = ''] =
        /^(\d+) (ok|no|error .*|saw (\S+) ?(.*))$/.exec(line) ?? [];
      if (event !== undefined) this.#listeners[Number(id)]?.(event, text);
      else if (answer !== undefined) this.#waiting[Number(id)]?.(answer);
    });
    let errors = '';
    this.process.stderr!.on('data', (bytes: Buffer) => {
      errors = `${errors}${bytes}`.slice(-1000);
    });
    this.process.once('close', () => {
      this.#lastWords = `error the driver has ended: ${errors}`;
      for (const resolve of this.#waiting) resolve?.(this.#lastWords);
    });
  }

  get hasEnded(): boolean {
    return this.#lastWords !== undefined;
  }

  /** Gives a new contender its ID. Its first request is `open`. */
  attach(listener: Listener = () => undefined): Caller {
    const id = this.#listeners.push(listener) - 1;
    const ask = async (request: string): Promise<boolean> => {
      const answered = new Promise<string>((resolve) => {
        this.#waiting[id] = resolve;
        this.process.stdin!.write(`${id} ${request}\n`);
      });
      const answer = this.#lastWords ?? (await answered);
      if (answer.startsWith('error')) throw new Error(answer.slice('error '.length));
      return answer === 'ok';
    };
    return { id: String(id), ask };
  }

  async open(recipe: string): Promise<Caller> {
    const caller = this.attach();
    await caller.ask(`open ${recipe}`);
    return caller;
  }

  /** Ends it at once, as a crash would. */
  kill(): void {
    this.process.kill('SIGKILL');
    rmSync(this.#directory, { recursive: true, force: true, maxRetries: 3 });
  }
}

/** The drivers of one run. They end with its signal. */
export class Drivers {
  readonly #env: NodeJS.ProcessEnv;
  readonly #signal: AbortSignal;
  readonly #shared = new Map<string, Driver>();

  constructor(signal: AbortSignal, env: NodeJS.ProcessEnv = {}) {
    this.#signal = signal;
    this.#env = env;
  }

  start(command: readonly string[]): Driver {
    this.#signal.throwIfAborted();
    const driver = new Driver(command, this.#env);
    this.#signal.addEventListener('abort', () => driver.kill());
    return driver;
  }

  /** Libraries with the same command share a process, which the first of them starts. */
  shared(command: readonly string[]): Driver {
    const driver = this.#shared.get(command.join()) ?? this.start(command);
    this.#shared.set(command.join(), driver);
    return driver;
  }
}
