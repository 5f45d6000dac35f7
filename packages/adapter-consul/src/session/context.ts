import type { Replica } from '@lockstep/replica';
import type { BlockingQueries, Ports } from '../local/blocking-queries.ts';
import type { TurnRequests } from '../local/turn-requests.ts';

export interface Context {
  readonly replica: Replica;
  readonly ports: Ports;
  readonly datacenter: string;
  readonly sessionTtlMinMs: number;
  readonly queries: BlockingQueries;
  readonly turns: TurnRequests;
}

/** Consul's node name is the member's name. */
export function nodeName({ replica }: Context): string {
  return replica.state.members().find(({ id }) => id === replica.member)?.name ?? '';
}
