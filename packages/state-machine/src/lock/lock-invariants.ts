import { type ByteString, invariant } from '@lockstep/model';
import type { AnyKeyspace, StateReader } from '../contract.ts';
import { LOCK_WAITER_KIND } from '../records/lock-claim.ts';

/** What holds for every key of the lock table between two transactions. */
export function checkLock(state: StateReader, keyspace: AnyKeyspace, name: ByteString): void {
  const holds = (condition: unknown, rule: string): void =>
    invariant(condition, () => `lock ${JSON.stringify(name)} breaks the rule that ${rule}`);
  const record = state.get(keyspace, name);
  // The bridge may keep a free key for a client that polls.
  if (record === undefined && state.bridgeHead(keyspace, name) === undefined) {
    const isAwaited = state.waiters(keyspace, name).some(({ kind }) => kind === LOCK_WAITER_KIND);
    holds(!isAwaited, 'a free lock has no waiter');
  }
  holds(!record?.lease || state.lease(record.lease), 'a lock ends with its lease');
  const note = state.lockNote(keyspace, name);
  if (note === undefined) return;
  const { token, sharers, lifetimes = [] } = note;
  holds(token === record?.token, 'a note describes the present hold');
  holds(token <= state.revision, 'the next token is above this one');
  holds(areDistinct(lifetimes.map(({ lease }) => lease)), 'a lease gives one lifetime');
  if (sharers === undefined) return;
  holds(sharers.length > 0, 'the last share frees the lock');
  holds(areDistinct(sharers.map(({ owner }) => owner)), 'an owner has one share');
  holds(note.holds === 1, 'a shared lock is neither reentrant nor closed');
}

const areDistinct = (values: readonly unknown[]): boolean => new Set(values).size === values.length;
