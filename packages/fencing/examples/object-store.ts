import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { freePort } from '../../../test/support/ports.ts';
import { type ObjectStoreClient, updateObject } from '../src/index.ts';
import { BOOKS, type Resource, type Running } from './resource.ts';

const OBJECT = 'stock.json';

/** The object carries its mark itself, and is written only if nobody has changed it meanwhile. */
export const s3Object: Resource = {
  name: 'an object in S3 (moto)',

  async start() {
    const store = await startObjectStore();
    const stock = JSON.stringify({ books: BOOKS });
    if (store !== undefined) await s3Client(store.address).put(OBJECT, stock, undefined);
    return store;
  },

  async open(bucket, guarded) {
    const client = s3Client(bucket);
    return {
      read: async () => JSON.parse((await client.get(OBJECT))!.body).books,
      write: async (books, token) => {
        const stock = { books };
        if (guarded) await updateObject(client, OBJECT, token, () => stock);
        else await fetch(`${bucket}/${OBJECT}`, { method: 'PUT', body: JSON.stringify(stock) });
      },
      close: async () => undefined,
    };
  },
};

/**
 * Conditional writes as S3 has them, in a bucket that is open to all. Elsewhere the library for
 * your store signs the same requests.
 */
export function s3Client(bucket: string): ObjectStoreClient {
  return {
    async get(key) {
      const response = await fetch(`${bucket}/${key}`);
      const body = await response.text();
      if (response.status === 404) return undefined;
      if (!response.ok) throw new Error(`${response.status} ${body}`);
      return { body, etag: response.headers.get('etag')! };
    },
    async put(key, body, etag) {
      const headers: Record<string, string> =
        etag === undefined ? { 'If-None-Match': '*' } : { 'If-Match': etag };
      const response = await fetch(`${bucket}/${key}`, { method: 'PUT', headers, body });
      const answer = await response.text();
      // Changed, being changed, or deleted since it was read.
      const isOvertaken = [409, 412].includes(response.status);
      if (isOvertaken || (response.status === 404 && etag !== undefined)) return false;
      if (!response.ok) throw new Error(`${response.status} ${answer}`);
      return true;
    },
  };
}

/** One request at a time, so that condition and write are one step as they are in S3. */
const SERVE = `
import sys, threading
from moto.server import DomainDispatcherApplication, create_backend_app
from werkzeug.serving import run_simple
store, turn = DomainDispatcherApplication(create_backend_app), threading.Lock()
def serve(environ, start_response):
    with turn:
        return store(environ, start_response)
run_simple('127.0.0.1', int(sys.argv[1]), serve, threaded=True)
`;

/** A store of its own with one bucket, open to all; `.ci/install-clients` installs it. */
export async function startObjectStore(): Promise<Running | undefined> {
  const tools = process.env.LOCKSTEP_TOOLS ?? join(homedir(), '.cache', 'lockstep-tools');
  const python = join(tools, 'moto', 'bin', 'python');
  if (!existsSync(python)) return undefined;
  const port = await freePort();
  const server = spawn(python, ['-c', SERVE, String(port)], {
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  process.once('exit', () => server.kill('SIGKILL'));
  await new Promise<void>((resolve, reject) => {
    let output = '';
    server.stderr.setEncoding('utf8').on('data', (text: string) => {
      output = (output + text).slice(-2000);
      if (output.includes('Running on')) resolve();
    });
    server.once('exit', () => reject(new Error(`The object store ended:\n${output}`)));
  });
  const bucket = `http://127.0.0.1:${port}/shop`;
  await fetch(bucket, { method: 'PUT', headers: { 'x-amz-acl': 'public-read-write' } });
  return {
    address: bucket,
    stop: async () => {
      server.kill('SIGKILL');
      await once(server, 'exit');
    },
  };
}
