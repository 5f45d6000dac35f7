import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { spawnTied } from '../../support/processes.ts';
import { until } from '../../support/until.ts';

/** One run of a page's program. */
export class Seller {
  readonly child: ChildProcess;
  output = '';
  exitCode: number | null | undefined;

  constructor(command: string[], cwd: string, env: NodeJS.ProcessEnv) {
    this.child = spawnTied(command[0]!, command.slice(1), { cwd, env });
    for (const stream of [this.child.stdout!, this.child.stderr!]) {
      stream.on('data', (bytes: Buffer) => {
        this.output += bytes;
      });
    }
    // The program may end before it reads a line.
    this.child.stdin!.on('error', () => undefined);
    this.child.once('close', (code) => {
      this.exitCode = code;
    });
  }

  /** The token of each prompt so far. */
  get prompts(): number[] {
    return [...this.output.matchAll(/^Holding token (\d+)\./gm)].map(([, token]) => Number(token));
  }

  until(condition: () => boolean): Promise<void> {
    return until(condition, 90_000, () => this.output);
  }

  async holds(): Promise<number> {
    await this.until(() => this.prompts.length > 0 || this.exitCode !== undefined);
    if (this.exitCode !== undefined) throw new Error(this.output);
    return this.prompts[0]!;
  }

  /** Returns whether the program goes on. If so, it has checked its lock and waits for input. */
  async sell(): Promise<boolean> {
    const before = this.prompts.length;
    this.child.stdin!.write('\n');
    await this.until(() => this.prompts.length > before || this.exitCode !== undefined);
    return this.exitCode === undefined;
  }

  /** A library may learn of a loss in the background, a few sales later. */
  async sellUntilItStops(): Promise<void> {
    await until(
      async () => !(await this.sell()),
      60_000,
      () => this.output.slice(-1000),
    );
  }

  async kill(): Promise<void> {
    if (this.exitCode !== undefined) return;
    this.child.kill('SIGKILL');
    await once(this.child, 'close');
  }
}
