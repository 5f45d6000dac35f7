// Who works on the partitions of one group, as its instances see it.
import type { Hold, Process } from './process.ts';
import type { Stage } from './stage.ts';

export class GroupLedger {
  readonly name: string;
  readonly partitions: number;
  /** How often a partition's work has begun in another process than before. */
  moves = 0;
  /** Called after work has ended. */
  ended: () => void = () => {};
  readonly #stage: Stage;
  readonly #working: Map<Hold, Process>[];
  readonly #last = new Map<number, Process>();

  constructor(stage: Stage, name: string, partitions: number) {
    this.#stage = stage;
    this.name = name;
    this.partitions = partitions;
    this.#working = Array.from({ length: partitions }, () => new Map());
  }

  /** OnePartitionHolder: nobody else works on it, and relies on its lease. */
  begin(partition: number, process: Process, hold: Hold): void {
    const other = this.holderOf(partition);
    const what = `${process.owner} begins ${partition} of ${this.name}`;
    if (other) this.#stage.world.fail('OnePartitionHolder', `${what} while ${other.owner} works`);
    this.#stage.world.trace(() => what);
    this.#stage.oracle.count('partitions taken');
    if ((this.#last.get(partition) ?? process) !== process) this.moves += 1;
    this.#last.set(partition, process);
    this.#working[partition]!.set(hold, process);
  }

  end(partition: number, hold: Hold): void {
    this.#working[partition]!.delete(hold);
    this.ended();
  }

  holderOf(partition: number): Process | undefined {
    for (const [{ lease }, process] of this.#working[partition]!) {
      if (process.life.alive && process.isLive(lease)) return process;
    }
    return undefined;
  }

  get holders(): (Process | undefined)[] {
    return this.#working.map((_, partition) => this.holderOf(partition));
  }

  shareOf(process: Process): number[] {
    return this.holders.flatMap((holder, partition) => (holder === process ? partition : []));
  }

  /** Undefined if these processes work on all partitions, in shares that differ by one at most. */
  unevenAmong(processes: readonly Process[]): string | undefined {
    const sizes = processes.map((process) => this.shareOf(process).length);
    const isWhole = sizes.reduce((sum, size) => sum + size, 0) === this.partitions;
    if (isWhole && Math.max(...sizes) - Math.min(...sizes) <= 1) return undefined;
    const shares = processes.map(({ owner }, at) => `${owner} has ${sizes[at]}`);
    return `of ${this.partitions} partitions of ${this.name}, ${shares.join(', ')}`;
  }
}
