import { posix } from 'node:path';
import type { ByteString } from '@lockstep/model';
import type { Query } from './call.ts';
import { RequestError } from './errors.ts';

export const NO_QUERY: Query = new Map();

/** `http://host/path`, as a client sends it to a proxy. */
export const ABSOLUTE_FORM = /^[a-z][a-z\d+.-]*:\/\/(?:[^/?]*@)?([^/?]*)/i;

const UNCLEAN_PATH = /\/(?:\/|\.\.?(?:\/|$))/;

/** Splits and decodes a request's target. Throws RequestError, also to redirect to `origin`. */
export function parseTarget(target: string, origin = ''): { path: ByteString; query: Query } {
  const mark = target.indexOf('?');
  const path = decode(mark < 0 ? target : target.slice(0, mark), 400);
  if (!path.startsWith('/')) throw new RequestError(400, 'The path must begin with /v1/.');
  if (UNCLEAN_PATH.test(path)) {
    const location = origin + encode(posix.normalize(path)) + (mark < 0 ? '' : target.slice(mark));
    throw new RequestError(301, '', ['Location', location]);
  }
  return { path, query: mark < 0 ? NO_QUERY : parseQuery(target.slice(mark + 1)) };
}

/** For a parameter that may be repeated, such as `tag`. */
export const valuesOf = (query: Query, name: string): readonly string[] =>
  query.repeated?.get(name) ?? (query.has(name) ? [query.get(name)!] : []);

function parseQuery(text: string): Query {
  // Older versions of Consul split at it, so what follows may be a condition or a datacenter.
  if (text.includes(';') && /;\w/.test(text))
    throw new RequestError(500, 'The query has a semicolon. Write & or %3B.');
  const query: Map<string, string> & { text?: string; repeated?: Map<string, string[]> } =
    new Map();
  query.text = text;
  const spaced = text.includes('+') ? text.replaceAll('+', ' ') : text;
  for (let start = 0; start <= spaced.length;) {
    const end = spaced.indexOf('&', start);
    const pair = spaced.slice(start, end < 0 ? spaced.length : end);
    start += pair.length + 1;
    const equals = pair.indexOf('=');
    const name = decode(equals < 0 ? pair : pair.slice(0, equals), 500);
    const value = equals < 0 ? '' : decode(pair.slice(equals + 1), 500);
    if (!query.has(name)) query.set(name, value);
    else {
      query.repeated ??= new Map();
      if (!query.repeated.has(name)) query.repeated.set(name, [query.get(name)!]);
      query.repeated.get(name)!.push(value);
    }
  }
  return query;
}

/** Consul refuses a bad escape with 400 in the path, and with 500 in the query. */
function decode(text: string, status: number): ByteString {
  if (!text.includes('%')) return text;
  return text.replace(/%([\da-f]{2})?/gi, (_, hex: string | undefined) => {
    if (hex !== undefined) return String.fromCharCode(Number.parseInt(hex, 16));
    throw new RequestError(status, 'The URL has a % without two hex digits. Write a % as %25.');
  });
}

const encode = (path: ByteString): string =>
  path.replace(/[^\w/.~$&+,:;=@-]/g, (byte) => {
    return `%${byte.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`;
  });
