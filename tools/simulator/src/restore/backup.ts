import { type ByteString, toByteString } from '@lockstep/model';
import type { SimNode } from '../node.ts';
import type { World } from '../world.ts';

/** The rows of a checkpoint, as `snapshot save` streams them. */
export type Backup = ReadonlyMap<ByteString, Uint8Array>;

const RETRY_US = 300_000;
export const PAGE_BYTES = 20_000;

/** Saves one backup from a serving member, at `atMs` or as soon afterwards as one succeeds. */
export class BackupJob {
  backup: Backup | undefined;
  readonly #world: World;
  readonly #nodes: readonly SimNode[];

  constructor(world: World, nodes: readonly SimNode[], atMs: number) {
    this.#world = world;
    this.#nodes = nodes;
    world.at(atMs * 1000, undefined, 'backup', () => this.#attempt(Math.floor(atMs)));
  }

  #attempt(turn: number): void {
    if (this.backup !== undefined) return;
    this.#world.after(RETRY_US, undefined, 'backup', () => this.#attempt(turn + 1));
    const node = this.#nodes[turn % this.#nodes.length]!;
    const { replica, life } = node;
    if (!node.isUp || !replica?.serving || node.damaged) return;
    replica.viewCheckpoint((refusal, view) => {
      if (refusal !== undefined) return;
      const rows = new Map<ByteString, Uint8Array>();
      const read = (): void =>
        view.next(PAGE_BYTES, (error, page) => {
          if (!life.alive) return;
          for (const { key, value } of error ? [] : page)
            rows.set(toByteString(key), value.slice());
          if (error === undefined && page.length > 0) return read();
          view.close();
          if (error === undefined && !node.damaged) this.backup ??= rows;
        });
      read();
    });
  }
}
