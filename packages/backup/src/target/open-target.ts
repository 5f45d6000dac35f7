import { fileURLToPath } from 'node:url';
import { DirectoryTarget } from './directory.ts';
import type { Target } from './target.ts';

export interface TargetOptions {
  /** Where the AWS_* and proxy variables are read. Defaults to the environment of the process. */
  readonly env?: NodeJS.ProcessEnv;
  /**
   * How long S3 may stay silent before an attempt fails. A request has three attempts. A call on a
   * directory has one, which may take as long as those three.
   */
  readonly timeoutMs?: number;
  /** If a directory refuses root, all further calls are made as its owner. Only for readers. */
  readonly readsAsOwner?: boolean;
}

export type TargetAddress =
  { readonly directory: string } | { readonly bucket: string; readonly prefix: string };

const FORMS = 'use s3://BUCKET/PREFIX or the path of a directory';

export const isTargetUrl = (text: string): boolean => /^[a-z][a-z\d+.-]*:\/\//i.test(text);

/** Throws a reason that does not repeat `url`, which may hold a secret by mistake. */
export function parseTarget(url: string): TargetAddress {
  if (/^file:\/\//i.test(url)) return { directory: fileURLToPath(url) };
  if (url.trim() === '' || /^s3:(?!\/\/)/i.test(url)) throw new Error(FORMS);
  if (!isTargetUrl(url)) return { directory: url };
  if (!/^s3:/i.test(url)) throw new Error(`${FORMS}; AWS_ENDPOINT_URL names another S3 server`);
  const [bucket = '', ...parts] = url.slice('s3://'.length).split('/');
  if (/[?#]/.test(url) || !/^[\w.-]+$/.test(bucket)) {
    throw new Error(`${FORMS}; the server and credentials go in AWS_* environment variables`);
  }
  if (parts.some((part) => part === '.' || part === '..')) {
    throw new Error('the prefix may not contain . or .. as a folder');
  }
  return { bucket, prefix: parts.filter((part) => part !== '').join('/') };
}

/** Does no I/O on the target. For S3 it loads the client, which blocks for some 100 ms. */
export async function openTarget(url: string, options: TargetOptions = {}): Promise<Target> {
  const address = parseTarget(url);
  const { env = process.env, timeoutMs = 20_000, readsAsOwner = false } = options;
  if ('directory' in address)
    return new DirectoryTarget(address.directory, 3 * timeoutMs, readsAsOwner);
  const { S3Target } = await import('./s3.ts');
  return new S3Target(address.bucket, address.prefix, env, timeoutMs);
}
