import { createRaft } from '@lockstep/raft';
import type { CreateEngine, MemberReplica } from '@lockstep/replica';
import type { Registration } from '../../adapters/registration.ts';
import { ADAPTERS } from '../../adapters/registry.ts';
import { startAuthentication } from '../../adapters/tenants.ts';
import { BootstrapGate } from '../../member/bootstrap-gate.ts';
import { compileEarly } from '../../member/compile-early.ts';
import type { DefaultPorts } from '../../settings/default-ports.ts';
import type { Settings } from '../../settings/settings.ts';
import type { ZooCfg } from '../../settings/zoo-cfg.ts';
import { startContext } from './serve/context.ts';
import { handleStops, startDuties } from './serve/duties.ts';
import { loadMember } from './serve/load.ts';
import { type OpenPorts, openPorts } from './serve/ports.ts';
import { announceWhenReady } from './serve/ready.ts';
import { openProbes, prepareStart } from './serve/start.ts';

interface RunningMember extends OpenPorts {
  readonly replica: MemberReplica;
}

/** Runs one member until SIGINT or SIGTERM. `notes` go to its log. Rejects when it cannot start. */
export async function serve(
  settings: Settings,
  notes: readonly string[] = [],
  zoo?: ZooCfg,
  adapters: readonly Registration[] = ADAPTERS,
  createEngine: CreateEngine = createRaft,
  defaultPorts?: DefaultPorts,
): Promise<RunningMember> {
  const start = await prepareStart({ settings, zoo, adapters, defaultPorts }, notes);
  const gate = new BootstrapGate(settings, start.warn, start.archive?.highest);
  const closeProbes = await openProbes(start, gate);
  const loaded = await loadMember(start, gate, createEngine);
  const running = startContext(start, loaded);
  const authentication = startAuthentication(adapters, running.context);
  await closeProbes?.();
  const ports = await openPorts(start, loaded, running.context);
  handleStops(start, loaded, ports, [authentication, ...startDuties(start, loaded, running)]);
  compileEarly();
  announceWhenReady(start, loaded, running);
  return { replica: loaded.replica, ...ports };
}
