import { parseToken, type TokenHolder, type TokenLike } from './token.ts';

export interface GuardedCommand {
  /** The key that keeps the highest token; in a Redis Cluster, of the slot of the command's key. */
  readonly mark: string;
  readonly command: readonly [name: string, key: string, ...rest: (string | number)[]];
  readonly token: TokenLike | TokenHolder;
}

// Tokens are stored and shown as the text they came in: Lua prints 14 digits only.
const SCRIPT = `local token, highest = ARGV[1], redis.call('GET', KEYS[1]) or '0'
if tonumber(token) < tonumber(highest) then
  local text = "FENCED Stale token %s for '%s', highest is %s"
  return redis.error_reply(string.format(text, token, KEYS[1], highest))
end
redis.call('SET', KEYS[1], token)
return redis.call(ARGV[2], KEYS[2], unpack(ARGV, 3))`;

/**
 * Words for any client of a Redis server: they run a command on one key unless a higher token has
 * been there. The reply is the command's, or an error that begins with `FENCED`.
 */
export function guardedCommand({ mark, command, token }: GuardedCommand): [string, ...string[]] {
  const [name, key, ...rest] = command;
  if (mark === key) throw new TypeError(`The mark needs a key of its own, not '${key}'`);
  return ['EVAL', SCRIPT, '2', mark, key, String(parseToken(token)), name, ...rest.map(String)];
}
