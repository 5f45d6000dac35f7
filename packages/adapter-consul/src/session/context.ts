import type { Replica } from '@lockstep/replica';
import { levelError } from '@lockstep/state-machine';
import { type Tenant, tenantOf } from '@lockstep/tenants';
import type { BlockingQueries, Ports } from '../local/blocking-queries.ts';
import type { SharedSessions } from '../local/shared-sessions.ts';
import type { TurnRequests } from '../local/turn-requests.ts';
import type { Call } from '../wire/call.ts';

export interface Context {
  readonly replica: Replica;
  readonly ports: Ports;
  readonly datacenter: string;
  readonly sessionTtlMinMs: number;
  readonly queries: BlockingQueries;
  readonly turns: TurnRequests;
  readonly shared: SharedSessions;
  readonly logRefusal?: ((line: string) => void) | undefined;
}

/** Consul's node name is the member's name. */
export function nodeName({ replica }: Context): string {
  return replica.state.members().find(({ id }) => id === replica.member)?.name ?? '';
}

/** The tenant's present rights. Undefined if the call is no tenant's. */
export const tenantFor = ({ replica }: Context, { principal }: Call): Tenant | undefined =>
  principal === undefined ? undefined : tenantOf(replica.state, principal);

export function needsLevel({ replica }: Context, level: number): string {
  const { message, hint } = levelError(replica.state, level);
  return `${message}; ${hint}`;
}

export const hostOf = ({ flow }: Call): string => flow?.client.connection.host ?? '';
