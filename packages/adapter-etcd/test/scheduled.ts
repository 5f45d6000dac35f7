import type { Scheduler } from '@lockstep/model';
import { Clients } from '@lockstep/replica';
import { ClientConnection } from '../src/wire/connection.ts';

/** A connection with a scheduler of its own, for tests of a transport without a member. */
export function newConnection(
  scheduler: Scheduler = { post: (run) => void setImmediate(run) },
  monotonicMs: () => number = () => 0,
  isFair = true,
): ClientConnection {
  const clients = new Clients({} as never, { clock: { monotonicMs }, scheduler }, isFair);
  const from = { protocol: 'etcd', host: '', describe: () => ({}), close: () => undefined };
  return new ClientConnection(clients.connect(from));
}
