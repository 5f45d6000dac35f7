// A shell in a temporary directory, whose commands reach only the test's own ports.
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect } from 'vitest';
import { MAIN } from '../../support/cluster.ts';
import { closedAddress, freePortRange } from '../../support/ports.ts';
import { spawnTied } from '../../support/processes.ts';
import { until } from '../../support/until.ts';
import { CONSUL } from '../consul/servers.ts';
import { ZKCLI_39 } from '../zookeeper/real-zookeeper.ts';

const PORTS = 20;
const ADDRESS = /(?:(?<![\w-])-p |(\d+\.\d+\.\d+\.\d+|localhost|(?<=\/\/)[\w.-]+):)(\d+)/g;
/** No variable keeps these from their default ports, except those of a `run` script. */
const NEEDS_ADDRESS = /(?<!\/run'? )\b(etcdctl|redis-cli|zkCli\.sh|curl|lockstep demo)( |$)/;

export interface Running {
  output: string;
  stop(): Promise<number | null>;
}

export class Terminal {
  readonly directory = mkdtempSync(join(tmpdir(), 'lockstep-advice-'));
  /** The lines that have succeeded. */
  readonly ran: string[] = [];
  readonly #running: Running[] = [];
  #env: NodeJS.ProcessEnv = {};
  #base = 0;

  async open(): Promise<void> {
    const bin = join(this.directory, 'bin');
    mkdirSync(bin);
    const [java, ...zkCli] = ZKCLI_39.map((word) => `'${word}'`);
    for (const [name, line] of Object.entries({
      lockstep: `'${process.execPath}' '${MAIN}'`,
      consul: `'${CONSUL}'`,
      'zkCli.sh': `${java} $CLIENT_JVMFLAGS ${zkCli.join(' ')}`,
    })) {
      writeFileSync(join(bin, name), `#!/bin/sh\nexec ${line} "$@"\n`, { mode: 0o755 });
    }
    this.#base = await freePortRange(PORTS);
    const closed = await closedAddress();
    const defaults = ['LOCKSTEP_ADMIN', 'LOCKSTEP_REDIS', 'LOCKSTEP_ENDPOINTS', 'CONSUL_HTTP_ADDR'];
    this.#env = {
      ...Object.fromEntries(defaults.map((name) => [name, closed])),
      PATH: `${bin}:${process.env.PATH}`,
      HOME: this.directory,
      CHECKPOINT_DISABLE: '1',
      ETCDCTL_DIAL_TIMEOUT: process.env.ETCDCTL_DIAL_TIMEOUT,
      ETCDCTL_COMMAND_TIMEOUT: process.env.ETCDCTL_COMMAND_TIMEOUT,
    };
  }

  port = (offset: number): number => this.#base + offset;
  at = (offset: number): string => `127.0.0.1:${this.port(offset)}`;

  /** Whether the line names only the test's ports, and leaves no client to its default one. */
  isConfined(line: string): boolean {
    const named = [...line.matchAll(ADDRESS)];
    const isOwn = ([, host = '127.0.0.1', port]: string[]): boolean =>
      host === '127.0.0.1' && Number(port) >= this.#base && Number(port) < this.port(PORTS);
    if (/ -h (?!127\.0\.0\.1 )/.test(line)) return false;
    return named.every(isOwn) && (named.length > 0 || !NEEDS_ADDRESS.test(line));
  }

  #optionsFor(line: string) {
    expect(this.isConfined(line), `names only the test's ports: ${line}`).toBe(true);
    return { cwd: this.directory, env: this.#env };
  }

  /** What the line printed, after `failed: ` if it did. */
  attempt = async (line: string): Promise<string> => {
    const options = { ...this.#optionsFor(line), timeout: 120_000 };
    const running = promisify(execFile)('sh', ['-ec', line], options);
    running.child.stdin!.end();
    const printed = await running.then(
      ({ stdout, stderr }) => stdout + stderr,
      ({ stdout, stderr }) => `failed: ${stdout}${stderr}`,
    );
    // redis-cli exits with 0 after an error reply.
    return printed.trim().replace(/^(?=ERR|NOPERM|NOAUTH|WRONG)/, 'failed: ');
  };

  run = async (line: string): Promise<string> => {
    const printed = await this.attempt(line);
    if (printed.startsWith('failed: ')) throw new Error(`${line}\n${printed}`);
    this.ran.push(line);
    return printed;
  };

  /** Starts a line that runs on, and waits until it prints `ready`. */
  start = async (line: string, ready = 'is ready'): Promise<Running> => {
    const child = spawnTied('sh', ['-c', `exec ${line} 2>&1`], this.#optionsFor(line));
    const exited = once(child, 'exit');
    const running: Running = {
      output: '',
      async stop() {
        child.kill();
        return (await exited)[0];
      },
    };
    child.stdout!.on('data', (chunk) => (running.output += chunk));
    this.#running.push(running);
    const isSettled = () => running.output.includes(ready) || child.stdout!.readableEnded;
    await until(isSettled, 90_000, () => running.output);
    expect(running.output).toContain(ready);
    this.ran.push(line);
    return running;
  };

  async close(): Promise<void> {
    await Promise.all(this.#running.map((one) => one.stop()));
    rmSync(this.directory, { recursive: true, force: true });
  }
}
