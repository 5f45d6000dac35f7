// When the state began to keep the changes, and which times a restore has undone. It is an option
// that no extension declares, and is written only if a prefix is tracked.
import type { Revision, WallTimeMs } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import type { ClusterOption, StateReader, Transaction } from '../contract.ts';
import { trackedOf } from './tracked.ts';

const RESTORES_MAX = 32;

export const PERIODS: ClusterOption<string> = {
  name: 'changes/periods',
  default: '{"restores":[]}',
  doc: 'The end of the journals, and the times that restores undid, as JSON.',
};

export interface Moment {
  readonly revision: Revision;
  readonly at: WallTimeMs;
}

export interface Periods {
  /** Changes up to here are only in the members' journals. */
  readonly journalsUntil?: Moment;
  /** Oldest first. Each goes from the restored state to the new cluster's first entry. */
  readonly restores: { readonly from: Moment; until?: Moment }[];
}

export const periodsOf = (state: StateReader): Periods => JSON.parse(state.option(PERIODS));

const momentOf = ({ revision, wall }: StateReader): Moment => ({ revision, at: wall });

/** Call it when the feature level has risen from `before`. */
export function noteLevel(tx: Transaction, before: number): void {
  // Prefixes can be tracked from the level before, so any rise passes this one.
  if (before >= SINCE.storedChanges || trackedOf(tx).length === 0) return;
  tx.setOption(PERIODS, JSON.stringify({ journalsUntil: momentOf(tx), restores: [] }));
}

/** Call it in a restore or recovery, before the revision jumps. */
export function beginRestore(tx: Transaction): void {
  if (tx.featureLevel < SINCE.storedChanges || trackedOf(tx).length === 0) return;
  const periods = periodsOf(tx);
  const { restores } = periods;
  if (openRestoreOf(periods) !== undefined) return;
  restores.push({ from: momentOf(tx) });
  if (restores.length > RESTORES_MAX)
    restores.splice(0, 2, { from: restores[0]!.from, until: restores[1]!.until! });
  tx.setOption(PERIODS, JSON.stringify(periods));
}

/** The beginning of a restore whose cluster has written no entry with a later time yet. */
export function openRestoreOf({ restores }: Periods): Moment | undefined {
  const last = restores.at(-1);
  return last?.until === undefined ? last?.from : undefined;
}

export function endRestore(tx: Transaction): void {
  const periods = periodsOf(tx);
  periods.restores.at(-1)!.until = momentOf(tx);
  tx.setOption(PERIODS, JSON.stringify(periods));
}
