// Which of a group's live instances work. The plan, the blame and the alarms must all count these.
import type { Standing } from '../formats/standings.ts';

export interface Candidate {
  readonly offer: { readonly instance: string | undefined };
  readonly standing: Standing;
  readonly isDrained: boolean;
  readonly share: readonly number[];
}

export const isHealthy = ({ standing }: Candidate): boolean =>
  !standing.isSilent && standing.sickUntil === undefined;

/**
 * Sick instances work if no other can. Of several with one name, only one works: the one that has a
 * share, or else the oldest. So an older one that gets a new trial does not replace a healthy one.
 */
export function workersAmong<T extends Candidate>(instances: readonly T[]): T[] {
  const present = instances.filter(({ isDrained }) => !isDrained);
  const answering = present.filter(({ standing }) => !standing.isSilent);
  const best = [answering.filter(isHealthy), answering].find(({ length }) => length > 0) ?? present;
  const byName = Map.groupBy(best, (one) => one.offer.instance ?? one);
  const chosen = new Set(
    byName.values().map((named) => named.find(({ share }) => share.length > 0) ?? named[0]),
  );
  return best.filter((one) => chosen.has(one));
}
