import type { Status } from '../api.ts';
import { clock } from '../async/clock.ts';
import type { Connection } from '../connection/connection.ts';
import type { Context } from '../queue/context.ts';

const PROBE_AFTER_MS = 1000;

export function statusOf({ connection, unreleased }: Context): Status {
  const names = { holding: [] as string[], leading: [] as string[], overdue: [] as string[] };
  for (const hold of unreleased) names[hold.standing].push(...hold.names);
  for (const list of Object.values(names)) list.sort();
  return { connected: connection.isConnected, ...names };
}

/** An idle client would notice neither an outage nor its end. The process may end in a pause. */
export async function keepProbing(connection: Connection): Promise<void> {
  while (!connection.isClosed) {
    const isQuiet = clock.now() - connection.answeredAt >= PROBE_AFTER_MS;
    if (isQuiet || !connection.isConnected) await connection.probe().catch(() => undefined);
    await new Promise((resolve) => clock.setTimeout(resolve, PROBE_AFTER_MS).unref());
  }
}
