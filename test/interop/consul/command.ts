import type { ChildProcess, SpawnOptions } from 'node:child_process';
import { onTestFinished } from 'vitest';
import { spawnTied } from '../../support/processes.ts';
import { until } from '../../support/until.ts';

/** A program that a test has started. It is killed at the end of the test. */
export class Command {
  readonly process: ChildProcess;
  /** Its exit code; null after a signal. */
  readonly ended: Promise<number | null>;
  stdout = '';
  /** stdout and stderr. */
  output = '';

  constructor([program, ...args]: readonly string[], options: SpawnOptions) {
    this.process = spawnTied(program!, args, options);
    this.process.stdout!.setEncoding('utf8').on('data', (text: string) => {
      this.stdout += text;
      this.output += text;
    });
    this.process.stderr!.setEncoding('utf8').on('data', (text: string) => {
      this.output += text;
    });
    this.ended = new Promise((resolve) => this.process.once('close', resolve));
    onTestFinished(() => void this.process.kill('SIGKILL'));
  }

  prints(text: string): Promise<void> {
    const describe = () => `'${text}' in: ${this.output}`;
    return until(() => this.output.includes(text), 120_000, describe);
  }

  /** Resolves to its stdout. */
  async succeeds(): Promise<string> {
    const code = await this.ended;
    if (code !== 0) throw new Error(`exit code ${code}: ${this.output}`);
    return this.stdout;
  }
}
