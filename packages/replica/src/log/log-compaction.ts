import { type Index, invariant } from '@lockstep/model';
import type { Configuration } from '@lockstep/raft';
import type { LogStore } from '@lockstep/storage';
import type { CheckpointPosition } from '../checkpoint/checkpoint-writer.ts';
import type { Engine } from '../engine.ts';
import type { Settings } from '../options.ts';
import type { LogFollower } from './log-follower.ts';

const FOLLOWED_LOG_FACTOR = 4;

/**
 * Removes log entries that the checkpoint holds durably, once the log exceeds its bounds. Keeps a
 * tail for lagging followers, and everything that a running snapshot transfer needs.
 */
export class LogCompaction {
  follower: LogFollower | undefined;
  readonly #log: LogStore;
  readonly #engine: Engine;
  readonly #settings: Settings;
  #durable: CheckpointPosition | undefined;
  #damagedTo: Index = 0;
  /** Configurations with the index at which each took effect, oldest first. */
  #configurations: { readonly from: Index; readonly configuration: Configuration }[];

  constructor(log: LogStore, engine: Engine, settings: Settings, start: CheckpointPosition) {
    this.#log = log;
    this.#engine = engine;
    this.#settings = settings;
    this.#configurations = [{ from: start.index, configuration: start.configuration }];
  }

  configured(from: Index, configuration: Configuration): void {
    this.#configurations.push({ from, configuration });
  }

  /** Called when a snapshot is installed. */
  restart(start: CheckpointPosition): void {
    this.#durable = undefined;
    this.#configurations = [{ from: start.index, configuration: start.configuration }];
  }

  /** Drops the damaged log up to `index` as soon as the checkpoint covers it. */
  giveUp(index: Index, keepFrom: Index): void {
    this.#damagedTo = Math.max(this.#damagedTo, index);
    if (this.#durable !== undefined) this.advance(this.#durable, keepFrom);
  }

  /** The checkpoint is durable up to `position`; `keepFrom`: first entry that a snapshot needs. */
  advance(position: CheckpointPosition, keepFrom: Index): void {
    const { logBytesMax, logEntriesMax, logEntriesTrailing } = this.#settings;
    const log = this.#log;
    const count = log.lastIndex() - log.firstIndex() + 1;
    this.#durable = position;
    if (this.#damagedTo >= log.firstIndex()) {
      this.#compact(Math.min(this.#damagedTo, position.index, keepFrom - 1));
    }
    if (log.sizeBytes <= logBytesMax && count <= logEntriesMax) return;
    // Bound the tail in bytes too, for large entries.
    const bytesTrailing = Math.floor((count * logBytesMax) / (2 * Math.max(1, log.sizeBytes)));
    const trailing = Math.min(logEntriesTrailing, bytesTrailing);
    const needed = Math.min(keepFrom, this.#followedFrom(count));
    this.#compact(Math.min(position.index, log.lastIndex() - trailing, needed - 1));
  }

  /** A follower that is stuck must not fill the disk. */
  #followedFrom(count: number): Index {
    const { logBytesMax, logEntriesMax } = this.#settings;
    const { sizeBytes, outOfSpace } = this.#log;
    const factor = Math.max(sizeBytes / logBytesMax, count / logEntriesMax);
    const isKept = factor <= FOLLOWED_LOG_FACTOR && !outOfSpace;
    return isKept && this.follower ? this.follower.keepFrom : Number.POSITIVE_INFINITY;
  }

  #compact(upTo: Index): void {
    const log = this.#log;
    invariant(
      upTo <= (this.#durable?.index ?? 0),
      'the log drops entries that no checkpoint holds',
    );
    if (upTo < log.firstIndex()) return;
    const term = log.term(upTo);
    if (term === undefined) return;
    log.compact(upTo, term, this.#configurationAt(upTo));
    this.#engine.compacted?.(log.firstIndex());
  }

  #configurationAt(index: Index): Configuration {
    while (this.#configurations.length > 1 && this.#configurations[1]!.from <= index) {
      this.#configurations.shift();
    }
    return this.#configurations[0]!.configuration;
  }
}
