// The held feature level: its alarm, and the route that ends it.
import type { FinalizeResult, LevelObstacle, Replica } from '@lockstep/replica';
import { levelHold, type StateView } from '@lockstep/state-machine';
import type { Alarm, FinalizeReply } from './api.ts';
import { reasonOf } from './audit.ts';
import { type ApiCall, ApiError, type ApiRoute } from './route.ts';

const FINALIZE = 'lockstep upgrade finalize';

export function heldLevelAlarms(state: StateView): Alarm[] {
  const hold = levelHold(state);
  if (hold === undefined) return [];
  const reason =
    `--max-feature-level on ${hold.members.join(', ')} holds the feature level at ${hold.level}. ` +
    'Newer features are refused.';
  const remedy =
    'Finalize once all members run the new version and you no longer need to roll back ' +
    '(docs/operations/upgrade.md).';
  return [{ id: 'level-held', level: 'warning', reason, remedy, command: FINALIZE }];
}

const OBSTACLES: Record<LevelObstacle['reason'], [cause: string, step: string]> = {
  older: ['runs an older version', 'upgrade'],
  'not-started': ['has never started', 'start'],
  'not-connected': ['is not connected', 'start or reconnect'],
  'no-answer': ['did not answer', 'check'],
};

function refusalOf(level: number, obstacles: readonly LevelObstacle[]): ApiError {
  const causes = obstacles.map(({ member, reason }) => `${member} ${OBSTACLES[reason][0]}`);
  const steps = obstacles.map(({ member, reason }) => `${OBSTACLES[reason][1]} ${member}`);
  return new ApiError(
    409,
    `cannot raise the feature level to ${level}: ${causes.join(', ')}`,
    `nothing was changed; ${steps.join(', ')} and try again, or use \`lockstep member remove\``,
  );
}

export function finalizeRoute(replica: Replica): ApiRoute {
  async function answer({ body, audit }: ApiCall): Promise<FinalizeReply> {
    const result = await new Promise<FinalizeResult>((resolve) => replica.finalizeLevel(resolve));
    const act = { action: 'finalize upgrade', reason: reasonOf(body.reason) };
    if (result.kind === 'refused') throw refusalOf(result.level, result.obstacles);
    if (result.kind === 'failed') {
      if (result.error.outcome === 'unknown') audit({ ...act, subject: '', outcome: 'unknown' });
      throw result.error;
    }
    const changed = result.kind === 'raised';
    if (changed) audit({ ...act, subject: `feature level ${result.level}` });
    return { featureLevel: result.level, changed };
  }

  return { method: 'POST', path: '/api/upgrade/finalize', answer };
}
