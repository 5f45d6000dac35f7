import { parseToken, type TokenHolder, type TokenLike } from './token.ts';

export interface GuardedCommand {
  /** The key for the highest token. In a Redis Cluster it must share the command key's slot. */
  readonly mark: string;
  readonly command: readonly [name: string, key: string, ...rest: (string | number)[]];
  readonly token: TokenLike | TokenHolder;
}

// Tokens stay strings when stored or shown, because Lua prints only 14 digits.
const SCRIPT = `local token, highest = ARGV[1], redis.call('GET', KEYS[1]) or '0'
if tonumber(token) < tonumber(highest) then
  local text = "FENCED Stale token %s for '%s', highest is %s"
  return redis.error_reply(string.format(text, token, KEYS[1], highest))
end
redis.call('SET', KEYS[1], token)
return redis.call(ARGV[2], KEYS[2], unpack(ARGV, 3))`;

/**
 * Builds `EVAL` arguments, for any Redis client, that run a command on one key unless a higher
 * token was seen. The reply is the command's, or an error that begins with `FENCED`.
 */
export function guardedCommand({ mark, command, token }: GuardedCommand): [string, ...string[]] {
  const [name, key, ...rest] = command;
  if (mark === key) throw new TypeError(`The mark needs a key of its own, not '${key}'`);
  return ['EVAL', SCRIPT, '2', mark, key, String(parseToken(token)), name, ...rest.map(String)];
}
