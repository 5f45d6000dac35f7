// Raft stores a new commit index only with the next entry, or once the log is idle. A member that
// closes during a write would therefore open without its last commands, until it has a leader.
import type { Index } from '@lockstep/model';
import type { HardState, Ready } from '@lockstep/raft';
import type { LogStore } from '@lockstep/storage';

export class LastCommit {
  #sequence = 0;
  #stored: HardState | undefined;
  /** The newest entry that is both committed and durable. */
  #commit: Index = 0;

  note({ append, committed }: Ready): void {
    this.#sequence = append?.sequence ?? this.#sequence;
    this.#stored = append?.hardState ?? this.#stored;
    this.#commit = committed.at(-1)?.index ?? this.#commit;
  }

  /** Call it after Raft has stopped. The log writes the index when it closes. */
  writeTo(log: LogStore): void {
    if (this.#stored === undefined || this.#stored.commit >= this.#commit) return;
    const hardState = { ...this.#stored, commit: this.#commit };
    const nothing = { entries: [], snapshot: undefined, mustSync: false, after: [] };
    log.append({ ...nothing, sequence: this.#sequence + 1, hardState }, () => {});
  }
}
