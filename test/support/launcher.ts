// Runs the servers that tests and benchmarks compare with. originals.ts has their command lines.
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { clientEnvironment, spawnTied } from './processes.ts';
import { until } from './until.ts';

/** Gets the server's working directory. The paths of `files` are relative to it. */
export type Launch = (directory: string) => {
  readonly command: readonly string[];
  readonly files?: Readonly<Record<string, string>>;
};

const running = new Set<ChildProcess>();
// For systems on which `spawnTied` cannot tie a process to this one.
process.once('exit', () => {
  for (const child of running) child.kill('SIGKILL');
});

/** A server in a temporary directory. It keeps its files from one start to the next. */
export class Server {
  readonly directory: string = fs.mkdtempSync(join(tmpdir(), 'lockstep-server-'));
  /** A file, because a full pipe would stall the server while this process is busy. */
  readonly #log = join(this.directory, 'output.log');
  readonly #command: readonly string[];
  #child: ChildProcess | undefined;

  constructor(launch: Launch) {
    const { command, files = {} } = launch(this.directory);
    this.#command = command;
    for (const [name, text] of Object.entries(files)) {
      fs.mkdirSync(dirname(join(this.directory, name)), { recursive: true });
      fs.writeFileSync(join(this.directory, name), `${text}\n`);
    }
  }

  /** Undefined before `start` and after `halt`. */
  get pid(): number | undefined {
    return this.#child?.pid;
  }

  /** All that it has printed, over all its starts. */
  get output(): string {
    return fs.existsSync(this.#log) ? fs.readFileSync(this.#log, 'utf8') : '';
  }

  start(): this {
    const [program = '', ...args] = this.#command;
    const log = fs.openSync(this.#log, 'a');
    const options = { cwd: this.directory, env: clientEnvironment() };
    const child = spawnTied(program, args, { ...options, stdio: ['ignore', log, log] });
    fs.closeSync(log);
    this.#child = child;
    running.add(child);
    child.on('error', (error) => console.error(`${program}: ${error.message}`));
    child.once('close', (code) => {
      running.delete(child);
      // Java exits with 143 on SIGTERM, which is not a failure.
      if (code && !child.killed) console.error(`${program} exited with ${code}: ${this.#output()}`);
    });
    return this;
  }

  /** Starts the server and polls `isReady`. If the server ends or is late, it is removed. */
  async serve(isReady: () => Promise<boolean>, withinMs = 360_000): Promise<this> {
    const child = this.start().#child!;
    const describe = (): string => `${this.#command[0]} does not serve: ${this.#output()}`;
    try {
      await until(() => !running.has(child) || isReady().catch(() => false), withinMs, describe);
      if (running.has(child)) return this;
      throw new Error(describe());
    } catch (error) {
      await this.stop();
      throw error;
    }
  }

  signal(signal: NodeJS.Signals): void {
    this.#child?.kill(signal);
  }

  /** Ends the process and keeps its files. */
  async halt(signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    const child = this.#child;
    if (child?.kill(signal)) await once(child, 'close');
    if (this.#child === child) this.#child = undefined;
  }

  async stop(): Promise<void> {
    await this.halt();
    fs.rmSync(this.directory, { recursive: true, force: true });
  }

  #output(): string {
    return this.output.slice(-5000);
  }
}

/** Whether something listens on this port of the loopback address. */
export async function accepts(port: number): Promise<boolean> {
  const socket = connect(port, '127.0.0.1');
  const isConnected = await once(socket, 'connect').then(Boolean, () => false);
  socket.destroy();
  return isConnected;
}
