import { createHash } from 'node:crypto';
import { text } from 'node:stream/consumers';
import { S3Client } from '@aws-sdk/client-s3';
import { expect, it, onTestFinished, vi } from 'vitest';
import { awsClient } from '../examples/aws-client.ts';
import { StaleTokenError, updateObject } from '../src/index.ts';
import { serve } from './serve.ts';

/** The AWS SDK with its default retries, against one object with S3's conditional writes. */
async function bucket() {
  const state = {
    body: undefined as string | undefined,
    weak: false,
    /** Runs after the next PUT is stored; the answer to that PUT is then lost. */
    loseAnswer: undefined as (() => unknown) | undefined,
  };
  const etag = () => `"${createHash('md5').update(state.body!).digest('hex')}"`;
  const { port } = await serve(async (request, response) => {
    const refuse = (status: number, code: string) =>
      response.writeHead(status).end(`<Error><Code>${code}</Code></Error>`);
    const body = await text(request);
    if (request.method === 'GET') {
      if (state.body === undefined) return refuse(404, 'NoSuchKey');
      return response.writeHead(200, { etag: (state.weak ? 'W/' : '') + etag() }).end(state.body);
    }
    const expected = state.body === undefined ? undefined : etag();
    if (request.headers['if-match'] !== expected) return refuse(412, 'PreconditionFailed');
    state.body = body;
    const { loseAnswer } = state;
    state.loseAnswer = undefined;
    if (loseAnswer === undefined) return response.writeHead(200, { etag: etag() }).end();
    await loseAnswer();
    return response.destroy();
  });
  vi.stubEnv('AWS_EC2_METADATA_DISABLED', 'true');
  vi.stubEnv('AWS_CONFIG_FILE', '/dev/null');
  vi.stubEnv('AWS_SHARED_CREDENTIALS_FILE', '/dev/null');
  const s3 = new S3Client({
    endpoint: `http://127.0.0.1:${port}`,
    forcePathStyle: true,
    region: 'us-east-1',
    credentials: { accessKeyId: 'test', secretAccessKey: 'test' },
  });
  onTestFinished(() => {
    s3.destroy();
    vi.unstubAllEnvs();
  });
  const sell = (token: number) =>
    updateObject<{ books: number }>(awsClient(s3, 'shop'), 'stock', token, (stock) => ({
      books: (stock?.books ?? 100) - 1,
    }));
  return { state, sell, stored: () => JSON.parse(state.body!) };
}

it('applies a change once when the answer to its PUT is lost', async () => {
  const { state, sell, stored } = await bucket();
  for (const books of [99, 98]) {
    state.loseAnswer = () => undefined;
    await sell(2);
    expect(stored()).toEqual({ books, fencingToken: 2 });
  }
  await expect(sell(1)).rejects.toThrow(StaleTokenError);
});

it.each([2, 3])('also when token %i writes before the retry arrives', async (token) => {
  const { state, sell, stored } = await bucket();
  state.loseAnswer = () => sell(token);
  await sell(2);
  expect(stored()).toEqual({ books: 98, fencingToken: token });
});

it('applies each of several identical concurrent changes', async () => {
  const { sell, stored } = await bucket();
  await Promise.all([sell(2), sell(2), sell(2), sell(2)]);
  expect(stored().books).toBe(96);
});

it('reports an unknown outcome when the record of its write may be gone', async () => {
  const { state, sell, stored } = await bucket();
  state.loseAnswer = async () => {
    for (let i = 0; i < 32; i++) await sell(2);
  };
  await expect(sell(2)).rejects.toMatchObject({ code: 'UNKNOWN_OUTCOME' });
  state.loseAnswer = () => {
    state.body = JSON.stringify(stored());
  };
  await expect(sell(2)).rejects.toMatchObject({
    code: 'UNKNOWN_OUTCOME',
    message: expect.stringContaining('only if it is safe to run twice'),
  });
  expect(stored().books).toBe(100 - 34);
});

it('names a weak ETag instead of retrying for ever', async () => {
  const { state, sell } = await bucket();
  await sell(2);
  state.weak = true;
  await expect(sell(2)).rejects.toThrow('weak ETag');
});
