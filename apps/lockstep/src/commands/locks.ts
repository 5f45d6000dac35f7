import type { RecipeRow } from '@lockstep/adapter-zookeeper';
import type { LockRow } from '@lockstep/state-machine';
import { askLocks } from '../client/admin-client.ts';
import { printJson } from '../client/output.ts';
import { printTable } from '../client/table.ts';

/** Prints the locks of all protocols in one list. */
export async function printLocks(addresses: readonly string[], json: boolean): Promise<void> {
  const { locks } = await askLocks(addresses);
  if (json) {
    printJson({ locks });
    return;
  }
  if (locks.length === 0) {
    console.log('no locks are held');
    return;
  }
  const head = ['name', 'protocol', 'token', 'holder', 'lease left', 'waiters'];
  printTable(head, locks.flatMap(linesOf));
}

/** `--json` lists the rest of a longer queue. */
const WAITERS_SHOWN = 10;

/** A lock, then its other holders and its waiters, if its protocol reports them. */
function linesOf(lock: LockRow & Partial<RecipeRow>): string[][] {
  const { name, door, closed, waiters, sharers = [], queue = [] } = lock;
  const left = (ms?: number): string => (ms === undefined ? 'none' : `${(ms / 1000).toFixed(1)} s`);
  const below = (what: string, { token, holder, leaseMsLeft }: RecipeRow['queue'][number]) => [
    `  ${what}`,
    '',
    String(token),
    holder,
    left(leaseMsLeft),
    '',
  ];
  const [token, holder] = closed ? ['', '(closed)'] : [String(lock.token), lock.holder];
  return [
    [name, door, token, holder, left(lock.leaseMsLeft), String(waiters)],
    ...sharers.map((one) => below('holds too', one)),
    ...queue.slice(0, WAITERS_SHOWN).map((one) => below('waits', one)),
  ];
}
