import { textOf } from '../../apps/lockstep/src/client/http-client.ts';
import { openWithLocalLogin } from '../../apps/lockstep/src/client/local-login.ts';

/** Like `fetch`, but logs in with the member's local secret, as the command does. A body is POSTed. */
export async function askAsAdmin(
  url: string,
  body?: object,
  timeoutMs = 120_000,
): Promise<Response> {
  const response = await openWithLocalLogin(url, { body, signal: AbortSignal.timeout(timeoutMs) });
  return new Response(await textOf(response), { status: response.statusCode! });
}
