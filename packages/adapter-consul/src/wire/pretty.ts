import { JSON_TYPE, type Reply } from './call.ts';

const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[[\]{},:]|[^"[\]{},:]+/g;

/** Indents a reply for `?pretty`. Parsing its JSON would round the flags. */
export function pretty(reply: Reply): Reply {
  const { headers, body } = reply;
  if (headers[1] !== JSON_TYPE[1] || body instanceof Uint8Array) return reply;
  return { ...reply, body: indent(typeof body === 'string' ? [body] : body) };
}

/** The pieces have no white space between tokens, and do not split a token. */
function* indent(pieces: Iterable<string>): Iterable<string> {
  let depth = 0;
  let previous = '';
  const laidOut = (token: string): string => {
    const isFirst = previous === '[' || previous === '{';
    const closes = token === ']' || token === '}';
    depth += Number(isFirst) - Number(closes);
    // An empty array or object stays on one line.
    const beginsLine = isFirst !== closes || previous === ',';
    previous = token;
    return `${beginsLine ? `\n${'    '.repeat(depth)}` : ''}${token === ':' ? ': ' : token}`;
  };
  for (const piece of pieces) yield piece.replace(TOKEN, laidOut);
  yield '\n';
}
