import type { ByteString, Revision, Token, WallTimeMs } from '@lockstep/model';
import type { LockEnding } from './inspector.ts';

export interface RecordedLockEvent {
  /** `gap`: the search ran out of time before it reached older events. */
  readonly kind: 'granted' | 'extended' | 'shortened' | 'gap' | LockEnding;
  readonly owner: ByteString;
  readonly token: Token;
  readonly at: WallTimeMs;
  readonly revision: Revision;
  /** The address that the inspector reported with the grant. */
  readonly address: ByteString | undefined;
}

/** What this member has recorded of one inspector's reports. Events are newest first. */
export interface LockJournal {
  /** Since the member started. Each end is in one of the last four. */
  readonly counts: Record<
    'grants' | 'renewals' | 'releases' | 'expiries' | 'disconnects' | 'unlocks',
    number
  >;
  /** Reads the disk. When `events` is called, it adds what has been recorded since. */
  read(
    key: ByteString,
    limit: number,
    isCancelled: () => boolean,
    done: (events: () => RecordedLockEvent[]) => void,
  ): void;
  /** What the history shows in place of a value that may be a secret. */
  conceal?(value: ByteString): ByteString;
  /** Only the events that are still in memory. */
  newest(key: ByteString, limit: number): RecordedLockEvent[];
}
