import type { ChildProcess } from 'node:child_process';
import { mkdirSync, openSync, writeFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';

/**
 * The files that explain a finding after its run. Lines begin with the time of day, as in a member's
 * log. They are written at once, so that a run that is interrupted keeps them too.
 */
export class RunRecord {
  readonly #directory: string;
  readonly #files = new Map<string, number>();
  readonly #clients = new Set<ChildProcess>();

  constructor(directory: string) {
    this.#directory = directory;
    mkdirSync(directory, { recursive: true });
  }

  /** Adds a line to the timeline. */
  note(text: string): void {
    this.#append('timeline', text);
  }

  /** Keeps all that a client's process prints, apart from the lines that the timeline has. */
  follow(name: string, client: ChildProcess): void {
    if (this.#clients.has(client)) return;
    this.#clients.add(client);
    for (const stream of [client.stdout!, client.stderr!]) {
      createInterface(stream).on('line', (line) => {
        if (!/^\d+ (ok|no|error|saw)\b/.test(line)) this.#append(`client-${name}`, line);
      });
    }
  }

  /** Replaces the nodes' logs. */
  keep(logs: readonly string[]): void {
    for (const [i, text] of logs.entries()) writeFileSync(this.#path(`n${i + 1}`), text);
  }

  #append(name: string, text: string): void {
    if (!this.#files.has(name)) this.#files.set(name, openSync(this.#path(name), 'a'));
    writeSync(this.#files.get(name)!, `${new Date().toISOString()} ${text}\n`);
  }

  #path(name: string): string {
    return join(this.#directory, `${name}.log`);
  }
}
