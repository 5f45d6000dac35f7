import { type MemberId, NO_MEMBER } from '@lockstep/model';
import type { Configuration } from '@lockstep/raft';
import type { Engine } from '../engine.ts';
import type { Host } from '../host.ts';

interface FirstElectionHost extends Pick<Host, 'options' | 'settings'> {
  readonly engine: Engine;
  readonly configuration: Configuration;
  readonly links: ReadonlyMap<MemberId, unknown>;
}

/**
 * A restored cluster whose log is empty has no leader to wait for. Only the first voter campaigns
 * early, so the vote does not split. It waits until it is connected to all voters, because the
 * first leader chooses the feature level from the members that it has met. If one is absent, the
 * election timeout applies as usual.
 */
export function hastenFirstElection(host: FirstElectionHost): void {
  const { options, settings, engine, configuration, links } = host;
  if (!options.restored?.isUrgent || engine.lastIndex !== options.restored.index) return;
  if (engine.leader !== NO_MEMBER || engine.role === 'candidate') return;
  const { member } = settings;
  if (member !== Math.min(...configuration.voters)) return;
  if (configuration.voters.every((id) => id === member || links.has(id))) engine.campaign?.();
}
