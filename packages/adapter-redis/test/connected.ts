import { onTestFinished } from 'vitest';
import { type OpenServer, openServer } from './open-server.ts';
import { RawClient } from './raw-client.ts';

/** A server and one client. Both are closed when the test ends, also if it fails. */
export async function connected(
  ...args: Parameters<typeof openServer>
): Promise<{ server: OpenServer; client: RawClient }> {
  const server = await openServer(...args);
  onTestFinished(() => server.close());
  const client = await RawClient.open(server.port);
  onTestFinished(() => client.close());
  return { server, client };
}
