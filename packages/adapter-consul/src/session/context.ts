import type { ByteString } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import { type Tenant, tenantOf } from '@lockstep/tenants';
import type { BlockingQueries, Ports } from '../local/blocking-queries.ts';
import type { SharedSessions } from '../local/shared-sessions.ts';
import type { TurnRequests } from '../local/turn-requests.ts';
import { nodeOf, type Origin, pinnedId } from '../state/machines.ts';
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

export function originOf(context: Context, call: Call): Origin {
  const { state, member } = context.replica;
  const name = state.members().find(({ id }) => id === member)?.name ?? '';
  const { host } = context.queries.flowOf(call).client.connection;
  return { node: nodeOf(name, host), host };
}

/** A service's or check's id, in the form that finds the caller's instance. */
export const ownId = (context: Context, call: Call, id: ByteString): ByteString =>
  pinnedId(id, originOf(context, call));

/** The tenant's present rights. Undefined if the call is no tenant's. */
export const tenantFor = ({ replica }: Context, { principal }: Call): Tenant | undefined =>
  principal === undefined ? undefined : tenantOf(replica.state, principal);

export const hostOf = ({ flow }: Call): string => flow?.client.connection.host ?? '';
