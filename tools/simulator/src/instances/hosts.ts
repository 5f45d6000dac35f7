import type { Stream } from '../seed.ts';
import { Process } from './process.ts';
import { duringFaults, expectWithin, isCalm, type Stage } from './stage.ts';

/** Starts the programs of a host's new process. */
export type Launch = (process: Process, host: string) => void;

/** Machines on which instances start, stop, crash and freeze. */
export class Hosts {
  readonly #stage: Stage;
  readonly #ttlMs: number;
  readonly #launch: Launch;
  readonly #stream: Stream;
  readonly #all: Process[] = [];
  readonly #newest = new Map<string, Process>();

  constructor(stage: Stage, ttlMs: number, launch: Launch) {
    this.#stage = stage;
    this.#ttlMs = ttlMs;
    this.#launch = launch;
    this.#stream = stage.world.stream('hosts');
  }

  /** The newest process of each host that has one. */
  get running(): Process[] {
    return [...this.#newest.values()].filter(({ life }) => life.alive);
  }

  of(host: string): Process {
    return this.#newest.get(host)!;
  }

  start(host: string): Process {
    const process = new Process(this.#stage, `${host}:${this.#all.length + 1}`, this.#ttlMs);
    process.trace('starts');
    this.#all.push(process);
    this.#newest.set(host, process);
    this.#launch(process, host);
    return process;
  }

  /** Until the faults end, processes crash, stop and freeze. Each is restarted. */
  trouble(meanMs: number, ways: readonly ('crash' | 'stop' | 'freeze')[]): void {
    const [stage, stream] = [this.#stage, this.#stream];
    duringFaults(stage, 'trouble', meanMs, () => {
      const host = stream.pick([...this.#newest.keys()]);
      const [process, way] = [this.of(host), stream.pick(ways)];
      if (!process.life.alive || process.isStopping) return;
      stage.oracle.count(`instance: ${way}`);
      if (way === 'freeze') return process.freeze(2 * this.#ttlMs * stream.fraction());
      process[way]();
      stage.world.after(stream.exponential(meanMs) * 1000, undefined, 'restart', () => {
        if (this.of(host) === process && !isCalm(stage)) this.start(host);
      });
    });
  }

  /** Starts each host whose process has ended. Those that `isOutdated` stop, and start again. */
  restore(isOutdated: (process: Process) => boolean): void {
    for (const [host, process] of this.#newest) {
      this.#stage.world.resume(process.life);
      if (process.life.alive && !process.isAskedToStop && !isOutdated(process)) continue;
      process.stop();
      this.start(host);
    }
  }

  /** CleanStopEnds: the controller lets every instance go. */
  stopAll(): void {
    const alive = (): Process[] => this.#all.filter(({ life }) => life.alive);
    for (const process of alive()) process.stop();
    expectWithin(this.#stage, 30_000, 'CleanStopEnds', () => {
      const [left] = alive();
      return left && `${left.owner} is still stopping`;
    });
  }
}
