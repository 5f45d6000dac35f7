import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { expect } from 'vitest';
import { readManual } from '../../support/manual.ts';
import { freePortRange } from '../../support/ports.ts';
import { spawnTied } from '../../support/processes.ts';
import { userEnvironment } from '../../support/tarballs.ts';
import { testsWith } from '../../support/tools.ts';
import { until } from '../../support/until.ts';

const DEBIAN_ZOOKEEPER = '/usr/share/zookeeper/bin';
const OUTPUT = '# → ';
const END_OF_LINE = '--- exit code';

/** The demo's default ports, in the order in which `--base-port` assigns its own. */
const DEFAULT_PORTS = [
  [2380, 2379, 2181, 6379, 7070],
  [22380, 22379, 22181, 26379, 27070],
  [32380, 32379, 32181, 36379, 37070],
  [8500, 28500, 38500],
].flat();

export const hasClients =
  testsWith('etcdctl') &&
  testsWith('redis-cli') &&
  (testsWith('zkCli.sh') || existsSync(DEBIAN_ZOOKEEPER));

/** The commands under "Try it", each with the output that the README shows for it. */
function readExample(): { command: string; output: string }[] {
  const readme = readManual('README.md');
  const section = /^## Try it\n.*?^## /ms.exec(readme)?.[0] ?? '';
  const block = [...section.matchAll(/^```sh\n(.*?)^```/gms)].map(([, lines]) => lines).join('');
  const steps: { command: string; output: string }[] = [];
  for (const line of block.split('\n')) {
    if (line.startsWith(OUTPUT)) steps.at(-1)!.output += `${line.slice(OUTPUT.length)}\n`;
    else if (line !== '' && !line.startsWith('#')) steps.push({ command: line, output: '' });
  }
  return steps;
}

/** `lockstep demo`, started from the commands that an install put into `bin`. */
export class InstalledDemo {
  readonly #env: NodeJS.ProcessEnv;
  readonly #basePort: number;
  readonly #process: ChildProcess;
  readonly #closed: Promise<unknown>;
  #output = '';

  private constructor(bin: string, basePort: number) {
    const env = userEnvironment();
    this.#env = { ...env, PATH: [bin, env.PATH, DEBIAN_ZOOKEEPER].join(delimiter) };
    this.#basePort = basePort;
    const args = ['demo', '--base-port', String(basePort)];
    this.#process = spawnTied(join(bin, 'lockstep'), args, { cwd: bin, env: this.#env });
    this.#closed = once(this.#process, 'close');
    for (const stream of [this.#process.stdout!, this.#process.stderr!]) {
      stream.setEncoding('utf8').on('data', (text) => {
        this.#output += text;
      });
    }
  }

  static async start(bin: string): Promise<InstalledDemo> {
    const demo = new InstalledDemo(bin, await freePortRange(DEFAULT_PORTS.length));
    const isUp = () => demo.#output.includes('members are up');
    try {
      await until(
        () => isUp() || demo.#process.exitCode !== null,
        120_000,
        () => demo.#output,
      );
      expect(isUp(), demo.#output).toBe(true);
    } catch (error) {
      await demo.stop();
      throw error;
    }
    return demo;
  }

  /** This demo's port in place of a default one. */
  port(standard: number): number {
    const index = DEFAULT_PORTS.indexOf(standard);
    if (index < 0) throw new Error(`${standard} is not a port of the demo`);
    return this.#basePort + index;
  }

  /** Types the README's example into one shell and compares each line's output. Only ports differ. */
  async expectReadmeExample(): Promise<void> {
    const steps = readExample();
    expect(steps.map(({ output }) => output).join('')).toContain('FENCED');
    const shell = spawnTied('bash', [], { env: this.#env });
    let printed = '';
    shell.stdout!.setEncoding('utf8').on('data', (text) => {
      printed += text;
    });
    // Outside $(...) a user's redis-cli writes to a terminal, where it formats its replies.
    shell.stdin!.write(`exec 2>&1
      redis-cli() {
        if [ $BASH_SUBSHELL = 0 ]; then set -- --no-raw "$@"; fi
        command redis-cli "$@"
      }\n`);
    try {
      for (const { command, output } of steps) {
        const line = command.replace(/(?<=-p |127\.0\.0\.1:)\d+/g, (port) =>
          String(this.port(Number(port))),
        );
        printed = '';
        shell.stdin!.write(`{ ${line}; } </dev/null; echo "${END_OF_LINE} $?"\n`);
        await until(
          () => printed.includes(END_OF_LINE) && printed.endsWith('\n'),
          90_000,
          () => line,
        );
        expect(printed, command).toBe(`${output}${END_OF_LINE} 0\n`);
      }
    } finally {
      shell.kill();
    }
  }

  async stop(): Promise<void> {
    this.#process.kill('SIGTERM');
    await this.#closed;
  }
}
