import { posix } from 'node:path';
import type { ByteString } from '@lockstep/model';
import type { Query } from './call.ts';
import { RequestError } from './errors.ts';

export const NO_QUERY: Query = new Map();

/** Splits and decodes a request's target. Throws RequestError, also to redirect. */
export function parseTarget(target: string): { path: ByteString; query: Query } {
  const mark = target.indexOf('?');
  const path = decode(mark < 0 ? target : target.slice(0, mark));
  if (!path.startsWith('/')) throw new RequestError(400, 'The path must begin with /v1/.');
  if (/\/(?:\/|\.\.?(?:\/|$))/.test(path)) {
    const location = encode(posix.normalize(path)) + (mark < 0 ? '' : target.slice(mark));
    throw new RequestError(301, '', ['Location', location]);
  }
  return { path, query: mark < 0 ? NO_QUERY : parseQuery(target.slice(mark + 1)) };
}

/** For a parameter that may be repeated, such as `tag`. */
export const valuesOf = (query: Query, name: string): readonly string[] =>
  query.repeated?.get(name) ?? (query.has(name) ? [query.get(name)!] : []);

function parseQuery(text: string): Query {
  const query: Map<string, string> & { repeated?: Map<string, string[]> } = new Map();
  for (const pair of text.replaceAll('+', ' ').split('&')) {
    const equals = pair.indexOf('=');
    const name = decode(equals < 0 ? pair : pair.slice(0, equals));
    const value = equals < 0 ? '' : decode(pair.slice(equals + 1));
    if (!query.has(name)) query.set(name, value);
    else {
      query.repeated ??= new Map();
      if (!query.repeated.has(name)) query.repeated.set(name, [query.get(name)!]);
      query.repeated.get(name)!.push(value);
    }
  }
  return query;
}

function decode(text: string): ByteString {
  if (!text.includes('%')) return text;
  return text.replace(/%([\da-f]{2})?/gi, (_, hex: string | undefined) => {
    if (hex !== undefined) return String.fromCharCode(Number.parseInt(hex, 16));
    throw new RequestError(400, 'The URL has a % without two hex digits. Write a % as %25.');
  });
}

const encode = (path: ByteString): string =>
  path.replace(/[^\w/.~$&+,:;=@-]/g, (byte) => {
    return `%${byte.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`;
  });
