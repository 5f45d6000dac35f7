import type { Replica } from '@lockstep/replica';
import type { BlockingQueries, Ports } from '../local/blocking-queries.ts';
import type { TurnRequests } from '../local/turn-requests.ts';

/** What the endpoints of one member share. */
export interface Context {
  readonly replica: Replica;
  readonly ports: Ports;
  readonly datacenter: string;
  readonly sessionTtlMinMs: number;
  readonly queries: BlockingQueries;
  readonly turns: TurnRequests;
}

/** The member's name stands for the name of Consul's node. */
export function nodeName({ replica }: Context): string {
  return replica.state.members().find(({ id }) => id === replica.member)?.name ?? '';
}
