// A temporary error of the target is never damage.
import { once } from 'node:events';
import { readFileSync, statSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join, relative } from 'node:path';
import { Archive, openTarget } from '@lockstep/backup';
import { expect, it, onTestFinished, vi } from 'vitest';
import { temporaryDirectory } from '../../../test/support/directories.ts';
import { s3Environment } from '../../../test/support/s3.ts';
import { lockstepJson } from './run-command.ts';
import { WrittenArchive } from './written-archive.ts';

const PLACE = 's3://bucket';

/** Serves three pieces over S3. The first reads of the second one fail. */
async function serveFailing(status: number, code: string, times: number): Promise<string> {
  const root = temporaryDirectory(onTestFinished, 'lockstep-busy-');
  const archive = new WrittenArchive(join(root, 'bucket'));
  const paths = [
    await archive.entry(10, 100).snapshot(),
    await archive.entry(20, 200).log(2),
    await archive.entry(30, 300).log(3),
  ];
  const listed = paths.map((path) => {
    const key = relative(join(root, 'bucket'), path);
    return `<Contents><Key>${key}</Key><Size>${statSync(path).size}</Size></Contents>`;
  });
  let failed = 0;
  await serveS3(({ url }, response) => {
    const path = join(root, url!.split('?')[0]!);
    if (!paths.includes(path)) {
      response.end(`<ListBucketResult>${listed.join('')}</ListBucketResult>`);
    } else if (path === paths[1] && failed++ < times) {
      response.writeHead(status).end(`<Error><Code>${code}</Code><Message>No</Message></Error>`);
    } else response.end(readFileSync(path));
  });
  return root;
}

async function serveS3(answer: RequestListener): Promise<void> {
  const server = createServer(answer);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const env = s3Environment(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value);
  onTestFinished(() => {
    vi.unstubAllEnvs();
    server.close();
  });
}

it.each([
  [503, 'SlowDown', 3],
  [403, 'AccessDenied', 1],
])('a restore outlasts %d %s, %d in a row', async (...failure) => {
  const data = join(await serveFailing(...failure), 'data');
  const { archive } = await lockstepJson('snapshot', 'restore', PLACE, '--data-dir', data);
  expect(archive).toMatchObject({ revision: 300, warnings: [] });
});

it.each([
  [503, 'SlowDown'],
  [500, 'InternalError'],
  [429, 'TooManyRequests'],
  [409, 'ConditionalRequestConflict'],
  [400, 'RequestTimeout'],
  [400, 'KMS.ThrottlingException'],
])('%d %s is no damage, however long it lasts', async (status, code) => {
  await serveFailing(status, code, Number.POSITIVE_INFINITY);
  vi.stubEnv('AWS_MAX_ATTEMPTS', '1');
  const archive = await Archive.open(await openTarget(PLACE));
  await expect(archive.summary(archive.timeline().logs[0]!)).rejects.toThrow('try again');
  expect(archive.damaged.size).toBe(0);
});

it.each([
  [200, true],
  [412, false],
])('a write that meets another one is repeated, and then gets %d', async (status, isNew) => {
  let writes = 0;
  await serveS3((request, response) => {
    request.resume();
    if (request.method !== 'PUT') response.end('<ListBucketResult></ListBucketResult>');
    else if (writes++ > 0) response.writeHead(status).end();
    else response.writeHead(409).end('<Error><Code>ConditionalRequestConflict</Code></Error>');
  });
  const target = await openTarget(PLACE);
  expect(await target.put('piece', [Buffer.from('x')])).toBe(isNew);
});
