import type { ChildProcess } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import { spawnTied } from '../../support/processes.ts';

/** A program that is given lines while it runs. */
export class Dialogue {
  /** Both of its outputs so far. */
  output = '';
  readonly #child: ChildProcess;
  readonly #news = new EventEmitter();
  #code: number | null | undefined;

  constructor([program = '', ...args]: readonly string[]) {
    this.#child = spawnTied(program, args);
    for (const stream of [this.#child.stdout!, this.#child.stderr!]) {
      stream.on('data', (bytes: Buffer) => {
        this.output += bytes;
        this.#news.emit('news');
      });
    }
    this.#child.once('close', (code) => {
      this.#code = code;
      this.#news.emit('news');
    });
  }

  /** Waits until it has said so, from that place of its output on; fails when it ends before. */
  async hear(pattern: RegExp, from = 0): Promise<string> {
    for (;;) {
      const found = pattern.exec(this.output.slice(from));
      if (found !== null) return found[0];
      if (this.#code !== undefined) throw new Error(`ended without ${pattern}:\n${this.output}`);
      await once(this.#news, 'news');
    }
  }

  ask(line: string, answer: RegExp): Promise<string> {
    this.#child.stdin!.write(`${line}\n`);
    return this.hear(answer, this.output.length);
  }

  /** Gives it a last line; its exit code. */
  async end(line: string): Promise<number | null> {
    this.#child.stdin!.end(`${line}\n`);
    while (this.#code === undefined) await once(this.#news, 'news');
    return this.#code;
  }
}
