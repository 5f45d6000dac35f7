import type { Query } from './call.ts';
import { RequestError } from './errors.ts';

/** A parameter that is true without a value, and may have one of Go's words for a boolean. */
export function switchOf(query: Query, name: string): boolean {
  const value = query.get(name) ?? 'false';
  if (/^(|1|t|T|true|True|TRUE)$/.test(value)) return true;
  if (/^(0|f|F|false|False|FALSE)$/.test(value)) return false;
  throw new RequestError(400, `Invalid value for ?${name}`);
}
