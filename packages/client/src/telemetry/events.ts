import { channel } from 'node:diagnostics_channel';
import type { Diagnostics } from '../api.ts';

/** Node's `Channel`, with the type of its messages. */
interface Publisher<Message> {
  readonly hasSubscribers: boolean;
  publish(message: Message): void;
}

export const events: { readonly [Event in keyof Diagnostics]: Publisher<Diagnostics[Event]> } = {
  connect: channel('lockstep:connect'),
  failover: channel('lockstep:failover'),
  wait: channel('lockstep:wait'),
  grant: channel('lockstep:grant'),
  release: channel('lockstep:release'),
  loss: channel('lockstep:loss'),
};
