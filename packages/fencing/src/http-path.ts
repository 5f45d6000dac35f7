import type { IncomingMessage } from 'node:http';

const ORIGIN = /^[a-z][a-z0-9+.-]*:\/\/[^/?#]*/i;

const pathOf = (target: string): string => target.replace(ORIGIN, '').replace(/[?#].*/s, '');

/**
 * One spelling for all request targets that a router may treat as the same path. Where routers
 * differ, spellings are merged: two names for one resource would let a stale write through.
 */
export function canonicalPath(
  target: string,
  { caseSensitive = false }: { readonly caseSensitive?: boolean } = {},
): string {
  const decoded = Buffer.from(pathOf(target))
    .toString()
    .replace(/(%[0-9a-f]{2})+/gi, (run) => Buffer.from(run.replaceAll('%', ''), 'hex').toString());
  const segments: string[] = [];
  for (const segment of (caseSensitive ? decoded : decoded.toLowerCase()).split(/[/\\]/)) {
    if (segment === '..') segments.pop();
    else if (segment !== '' && segment !== '.') segments.push(segment);
  }
  return encodeURI(`/${segments.join('/')}`).replace(/[?#]/g, encodeURIComponent);
}

/** The request's path with the mount path, which Express and Connect remove from `url`. */
export function fullPath(request: IncomingMessage): string {
  const { baseUrl, originalUrl, url = '/' } = request as IncomingMessage & Mounted;
  // Unlike `originalUrl`, this follows a middleware that rewrites `url`.
  if (baseUrl !== undefined) return baseUrl + pathOf(url);
  return pathOf(originalUrl ?? url);
}

interface Mounted {
  readonly baseUrl?: string;
  readonly originalUrl?: string;
}

/** A store can also have a request's mark under its raw path or URL. Such marks still count. */
export function legacyNames({ url = '/' }: IncomingMessage): string[] {
  return [...new Set([url.replace(/\?.*/s, ''), url])];
}
