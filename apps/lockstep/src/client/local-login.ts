// Root and the member's user need no flag: `local-secret.ts` in the listener has the exchange.
import { Agent, type IncomingMessage } from 'node:http';
import { Agent as SecureAgent } from 'node:https';
import { answerChallenge, CHALLENGE_HEADER } from '@lockstep/listener';
import { type HttpQuestion, openHttp, textOf } from './http-client.ts';

/** Like `openHttp`, but repeats a refused request if this user can answer its challenge. */
export async function openWithLocalLogin(
  url: string,
  question: HttpQuestion,
): Promise<IncomingMessage> {
  // An answer is valid only on the connection of its challenge.
  const options = { keepAlive: true, maxSockets: 1 };
  const agent = url.startsWith('https://') ? new SecureAgent(options) : new Agent(options);
  try {
    let response = await openHttp(url, { ...question, agent });
    const challenge = response.statusCode !== 200 && response.headers[CHALLENGE_HEADER];
    const authorization =
      typeof challenge === 'string' && (await answerChallenge(response.socket, challenge));
    if (authorization) {
      await textOf(response);
      response = await openHttp(url, { ...question, agent, authorization });
    }
    return response.once('close', () => agent.destroy());
  } catch (error) {
    agent.destroy();
    throw error;
  }
}
