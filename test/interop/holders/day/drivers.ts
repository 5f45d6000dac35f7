// The processes that run the programs. An ID is one copy of a program. A driver reads these lines,
// and answers each with `ID ok` or `ID error TEXT`:
//
//   ID open LIBRARY RECIPE ADDRESSES KEY COPY     several Redis addresses are Sentinels
//   ID step      one write, lock cycle or new job
//   ID resume    the same, after a restart of a node that the copy may use
//
// At any time it may write `ID saw EVENT TEXT`. The text of a job's event begins with the job's id.
import type { ChildProcess } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { spawnTied } from '../../../support/processes.ts';
import { Driver } from '../../bridge/matrix/driver.ts';
import { clientEnvironment } from '../../consul/servers.ts';
import type { JobEvent } from './jobs.ts';

export type Event = 'error' | 'disconnect' | 'lost-hold' | 'left-taken' | JobEvent;
export type Listener = (event: Event, text: string) => void;
export type Ask = (request: string) => Promise<void>;

export class Drivers {
  readonly directory: string = mkdtempSync(join(tmpdir(), 'lockstep-day-'));
  readonly #running = new Map<string, Driver>();
  readonly #processes: ChildProcess[] = [];
  readonly #listeners: Listener[] = [];

  /** Gives a copy its ID. Libraries with the same command share a process. */
  attach(command: readonly string[], listener: Listener): Ask {
    const driver = this.#running.get(command.join()) ?? this.#start(command);
    this.#running.set(command.join(), driver);
    const id = String(this.#listeners.push(listener) - 1);
    return (request) => driver.ask(id, request);
  }

  stop(): void {
    for (const child of this.#processes) child.kill('SIGKILL');
    rmSync(this.directory, { recursive: true, force: true });
  }

  #start([program = '', ...args]: readonly string[]): Driver {
    const child = spawnTied(program, args, { env: clientEnvironment() });
    this.#processes.push(child);
    child.stdin!.on('error', () => undefined);
    createInterface(child.stdout!).on('line', (line) => {
      const [, id, event, text = ''] = /^(\d+) saw (\S+) ?(.*)$/.exec(line) ?? [];
      this.#listeners[Number(id)]?.(event as Event, text);
    });
    return new Driver(child);
  }
}
