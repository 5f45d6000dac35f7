// How the scripts wait and fail. Each script can be repeated after it has failed.
import { setTimeout } from 'node:timers/promises';

const WAIT_MS_MAX = 600_000;
const POLL_MS = 2000;

/** @type {(reason: string) => never} */
export const fail = (reason) => {
  console.error(reason);
  process.exit(1);
};
process.on('uncaughtException', (error) => fail(error.message));

/**
 * Repeats `attempt` until it returns a truthy value, and logs each new reason why it throws.
 * @type {<T>(what: string, attempt: () => T, msMax?: number) => Promise<NonNullable<Awaited<T>>>}
 */
export async function waitFor(what, attempt, msMax = WAIT_MS_MAX) {
  let logged = '';
  for (const endMs = performance.now() + msMax; performance.now() < endMs;) {
    let line = `Waiting for ${what}`;
    try {
      const result = await attempt();
      if (result) return result;
    } catch (error) {
      line += `: ${/** @type {Error} */ (error).message}`;
    }
    if (line !== logged) console.log(line);
    logged = line;
    await setTimeout(POLL_MS);
  }
  fail(`Gave up waiting for ${what}. Read the pods' events and logs, and repeat the command.`);
}
