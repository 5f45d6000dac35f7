import type { Way } from '../../ways.ts';
import type { Kind } from './findings.ts';

/** Which program a copy runs, and how it connects. */
export interface Client {
  readonly program: string;
  readonly way: Way;
}

const REFUSAL = /held up|no (cluster )?leader|CLUSTERDOWN|LOADING/i;
/** Redis closes the connection instead, and then most libraries repeat the command. */
const UNKNOWN_OUTCOME = 'may or may not have been applied';
const FAILED_CALL = 'the hold count is not 0 after a failed call';

/**
 * A restart excuses only what the original shows too, with the same programs and way of connecting.
 * Measure the original before you add a case.
 */
export function restartExcuses({ program, way }: Client, kind: Kind, text: string): boolean {
  switch (kind) {
    case 'disconnect':
      return true;
    case 'error':
      return !REFUSAL.test(text) && !text.includes(UNKNOWN_OUTCOME);
    case 'left-taken':
      // Redisson does not repeat a release that it wrote to a closing connection.
      return way !== 'all' && program.startsWith('Redisson') && text === FAILED_CALL;
    default:
      return false;
  }
}

/**
 * Celery pops a job over one connection, and records and acknowledges it over another, which may
 * lead to the stopping node. So a job that it drops then is lost, and one that it starts can repeat.
 */
export const restartExcusesJobs = ({ program, way }: Client): boolean =>
  way === 'balancer' && program.startsWith('Celery ');
