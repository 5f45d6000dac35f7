// The jobs of a crontab while they run, through reloads.
import { isDeepStrictEqual } from 'node:util';
import { commandLine, named } from '@lockstep/model/names';
import { EXIT_CODES } from '../../../exit-code.ts';
import { ScheduledCommand, type Scheduler } from '../scheduled-command.ts';
import type { Line } from './read.ts';

interface Slot {
  line: Line;
  readonly command: ScheduledCommand;
}

export class RunningCrontab {
  readonly #scheduler: Scheduler;
  readonly #slots = new Map<string, Slot>();
  /** With those of former lines, whose last run has not ended yet. */
  readonly #commands = new Set<ScheduledCommand>();
  readonly #end = Promise.withResolvers<number>();
  #isStopping = false;

  constructor(scheduler: Scheduler) {
    this.#scheduler = scheduler;
  }

  /** The exit code. It comes after `stop`, or when the cluster has refused every line. */
  get ended(): Promise<number> {
    return this.#end.promise;
  }

  get isStopping(): boolean {
    return this.#isStopping;
  }

  /** Disturbs no running command, and no job whose times and options are the same. */
  follow(lines: readonly Line[]): void {
    const former = new Map(this.#slots);
    for (const line of lines) {
      const slot = former.get(line.name);
      former.delete(line.name);
      if (slot && isDeepStrictEqual(slot.line.terms, line.terms)) slot.line = line;
      else {
        this.#start(line);
        slot?.command.leave();
      }
    }
    for (const [name, { command }] of former) {
      const retire = commandLine`lockstep del ${named(`${name}.job/record`)}`;
      const step = `when no machine has it, run \`${retire}\`, or it raises an alarm`;
      this.#scheduler.say(`'${name}' is no longer in the file; ${step}`);
      this.#slots.delete(name);
      command.leave();
    }
  }

  /** Lets running commands finish. A second call ends them. */
  stop(): void {
    const running = [...this.#commands].filter(({ isRunning }) => isRunning).length;
    if (running > 0 && !this.#isStopping) {
      this.#scheduler.say(`waiting for running commands (${running}); signal again to end them`);
    }
    for (const command of this.#commands) {
      if (this.#isStopping) command.interrupt((job) => job.terminate());
      else command.leave();
    }
    this.#isStopping = true;
  }

  #start(line: Line): void {
    const { name, terms } = line;
    const command = new ScheduledCommand(this.#scheduler, name, terms, () => slot.line.launch());
    const slot: Slot = { line, command };
    this.#slots.set(name, slot);
    this.#commands.add(command);
    void command.ended
      .catch(({ message }: Error) =>
        this.#scheduler.say(`line ${slot.line.number}, '${name}', does not run here: ${message}`),
      )
      .then(() => {
        if (this.#slots.get(name) === slot) this.#slots.delete(name);
        this.#commands.delete(command);
        if (this.#commands.size > 0) return;
        this.#end.resolve(EXIT_CODES[this.#isStopping ? 'success' : 'failure'].code);
      });
  }
}
