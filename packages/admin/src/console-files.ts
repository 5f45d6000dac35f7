// Serves the built web console. Its files hold no cluster data, so they need no login.
import { readFile } from 'node:fs/promises';
import type { ServerResponse } from 'node:http';
import { extname, join } from 'node:path';
import { send } from './send.ts';

/** The build puts a hash of its contents in each asset's name. No other path reaches the disk. */
const ASSET = /^\/assets\/[\w-]+\.(js|css|svg|woff2)$/;

const CONTENT_TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
  '.woff2': 'font/woff2',
};

/** Nothing inline, nothing from another host, no markup from strings, and no framing. */
const CONTENT_SECURITY_POLICY = [
  "default-src 'none'",
  ...['script', 'style', 'img', 'font', 'connect'].map((kind) => `${kind}-src 'self'`),
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'",
].join('; ');

const NOT_BUILT = {
  error: 'the console is not built',
  hint: 'run `npm run build` in the repository, then reload this page',
};

export const isConsolePath = (path: string): boolean => path === '/' || ASSET.test(path);

/** Answers a path that `isConsolePath` accepts with its file from `directory`. */
export function sendConsoleFile(directory: string, path: string, response: ServerResponse): void {
  const isPage = path === '/';
  const file = join(directory, isPage ? 'index.html' : path);
  readFile(file).then(
    (body) => {
      response.writeHead(200, {
        'content-type': CONTENT_TYPES[extname(file)],
        'content-length': body.length,
        'cache-control': isPage ? 'no-cache' : 'max-age=31536000, immutable',
        'content-security-policy': CONTENT_SECURITY_POLICY,
        'referrer-policy': 'same-origin',
        'x-content-type-options': 'nosniff',
      });
      response.end(body);
    },
    (error: NodeJS.ErrnoException) => {
      if (error.code !== 'ENOENT' && error.code !== 'ENAMETOOLONG') {
        send(response, 500, { error: `cannot read the console's files: ${error.code}` });
      } else send(response, 404, isPage ? NOT_BUILT : { error: `${path} not found` });
    },
  );
}
