import { splitInline } from '../../../packages/adapter-redis/src/wire/inline.ts';
import { encode, RawClient } from '../../../packages/adapter-redis/test/raw-client.ts';
import { until } from '../../support/until.ts';
import type { RedisTarget } from '../redis-targets.ts';

/** Replies to commands sent all at once. */
export async function pipeline(
  target: RedisTarget,
  commands: readonly (readonly string[])[],
): Promise<string[]> {
  const client = await RawClient.open(target.port, target.host);
  client.write(Buffer.concat(commands.map(encode)));
  const replies: string[] = [];
  for (const _ of commands) replies.push(await client.next());
  client.close();
  return replies;
}

/**
 * Each line of a script with its reply. `b>` is a second connection; `b>>` only sends, `b<`
 * takes the reply; `?` before a command lets integers differ a little (time); `blocked n` waits
 * until n clients do, `gone key` until that has expired.
 */
export async function transcript(
  target: RedisTarget,
  lines: readonly string[],
  protocol: 2 | 3,
): Promise<string[]> {
  const clients = new Map<string, RawClient>();
  const clientOf = async (name: string) => {
    const known = clients.get(name);
    if (known !== undefined) return known;
    const client = await RawClient.open(target.port, target.host);
    clients.set(name, client);
    if (protocol === 3) await client.call('HELLO', '3');
    return client;
  };
  const replies: string[] = [];
  for (const line of lines) {
    const [, verb, what = ''] = /^(gone|blocked) (\w+)$/.exec(line) ?? [];
    const watcher = await clientOf('watcher');
    if (verb === 'gone') {
      const isGone = async () => (await watcher.call('EXISTS', what)).startsWith(':0');
      await until(isGone, 120_000, () => line);
      continue;
    }
    if (verb === 'blocked') {
      while (!(await watcher.call('INFO', 'clients')).includes(`blocked_clients:${what}\r`));
      continue;
    }
    const [, name = 'a', action, words = ''] = /^(?:(\w)(>>|<|>) ?)?(?:\? )?(.*)$/.exec(line) ?? [];
    const client = await clientOf(name);
    if (action !== '<') client.send(...(splitInline(words) ?? []));
    if (action !== '>>') replies.push(`${line}\n${await client.next()}`);
  }
  for (const client of clients.values()) client.close();
  return replies;
}

/** What a busy machine may take between setting a time and asking for it. */
const SLACK_SECONDS = 30;

/** Whether two entries of transcripts are equal but for the time that has passed. */
export function isAlike(expected: string, actual: string): boolean {
  if (expected === actual) return true;
  if (!expected.startsWith('? ')) return false;
  // Not -1 or -2, which are no times: an expiry or a key that was lost.
  const [theirs, ours] = [expected, actual].map((text) => /\n:(\d+)\r\n$/.exec(text)?.[1]);
  if (theirs === undefined || ours === undefined) return false;
  const slack = SLACK_SECONDS * (expected.startsWith('? TTL ') ? 1 : 1000);
  return Math.abs(Number(theirs) - Number(ours)) <= Math.min(slack, Number(theirs) / 2);
}

/** The reply in an entry of a transcript. */
export const replyOf = (entry: string): string => entry.slice(entry.indexOf('\n') + 1);
