import { LockstepError } from '@lockstep/model';
import type { Settings } from '../settings/settings.ts';
import type { ZooCfg } from '../settings/zoo-cfg.ts';
import { hasServed } from './data.ts';

/** Throws INVALID_OPTION for a misspelt key of zoo.cfg, or a lost security setting. */
export function refuseZooMistakes(zoo: ZooCfg | undefined): void {
  if (zoo === undefined || zoo.mistakes.length === 0) return;
  throw new LockstepError('INVALID_OPTION', '--zoo-cfg', 'the file', zoo.mistakes.join(' '));
}

/** A member that has served before only warns, so that a restart or upgrade cannot lose quorum. */
export async function checkZooCfg(settings: Settings, zoo: ZooCfg | undefined): Promise<void> {
  if (zoo?.mistakes.length && !(await hasServed(settings['data-dir']))) refuseZooMistakes(zoo);
}
