// Frozen: late transactions from below SINCE.overtaking, where the leader did not mark them.

import type { ClusterTimeMs, Term } from '@lockstep/model';
import type { Transaction } from '@lockstep/state-machine';

/** After this long, the client may have abandoned the command and retried it elsewhere. */
const LATE_MS = 1000;

/** Cluster time does not advance without a leader, so the term is checked too. */
export const isLateByTime = (tx: Transaction, seenTime: ClusterTimeMs, seenTerm: Term): boolean =>
  tx.time - seenTime > LATE_MS || tx.entryTerm !== seenTerm;
