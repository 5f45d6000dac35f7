// Votes and acknowledgements promise that something is on disk. A broken promise does harm only
// after a crash at the wrong moment, so each one is compared with the disk as it leaves.
import assert from 'node:assert/strict';
import type { MemberId } from '@lockstep/model';
import type { AppendTask, LogReader, Message } from '@lockstep/raft';

/** A log may hold back a task without `mustSync`, so only the commit index may change in it. */
export function assertSynced(task: AppendTask, log: LogReader): void {
  if (task.mustSync) return;
  const stored = log.initialState().hardState;
  const { term, vote } = task.hardState ?? stored;
  const isHint = task.entries.length === 0 && task.snapshot === undefined;
  assert(isHint && term === stored.term && vote === stored.vote, 'a change asks for no sync');
}

export class Promises {
  /** By voter and term. It outlives restarts. */
  readonly #votes = new Map<string, MemberId>();

  /** `log` is the sender's disk. */
  check(message: Message, log: LogReader): void {
    if (message.kind === 'vote' && !message.preVote) this.#voted(message, message.from, log);
    if (message.kind === 'vote-response' && !message.preVote && !message.reject) {
      this.#voted(message, message.to, log);
    }
    if (message.kind === 'append-response' && !message.reject) {
      // A later leader may already have replaced the entries.
      const isOutdated = log.initialState().hardState.term > message.term;
      assert(isOutdated || message.index <= log.lastIndex(), 'an acknowledgement is not on disk');
    }
  }

  #voted({ from, term }: Message, candidate: MemberId, log: LogReader): void {
    const stored = log.initialState().hardState;
    const isStored = stored.term > term || (stored.term === term && stored.vote === candidate);
    assert(isStored, 'a vote is not on disk');
    const key = `${from} ${term}`;
    assert.equal(this.#votes.get(key) ?? candidate, candidate, 'a member votes twice in a term');
    this.#votes.set(key, candidate);
  }
}
