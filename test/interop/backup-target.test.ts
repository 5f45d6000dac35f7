// The backup's S3 target against moto, and its encryption against the `age` command.

import { execFileSync } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { lockstepJson } from '../../apps/lockstep/test/run-command.ts';
import { decryptWith, encryptTo, openTarget, readAll } from '../../packages/backup/src/index.ts';
import { testTarget } from '../../packages/backup/test/target-suite.ts';
import { closedAddress } from '../support/ports.ts';
import { isLong } from '../support/rounds.ts';
import {
  type S3Server,
  s3Environment,
  startMinio,
  startS3,
  testsWithMinio,
  testsWithS3,
} from '../support/s3.ts';
import { testsWith } from '../support/tools.ts';

describe.runIf(testsWithS3)('S3', () => {
  let s3: S3Server;
  let prefixes = 0;
  beforeAll(async () => {
    s3 = await startS3();
  });
  afterAll(() => s3.stop());

  testTarget(() => openTarget(`${s3.url}/a prefix/${++prefixes}`, s3));

  it('keeps no parts of the uploads that failed', async () => {
    const bucket = `${s3.env.AWS_ENDPOINT_URL}/${new URL(s3.url).host}`;
    const uploads = await (await fetch(`${bucket}?uploads`)).text();
    expect(uploads).toContain('ListMultipartUploadsResult');
    expect(uploads).not.toContain('<Upload>');
  });

  it('names a bucket that does not exist', async () => {
    await expect((await openTarget('s3://absent/p', s3)).list('')).rejects.toThrow(
      'cannot list s3://absent/p: the bucket does not exist',
    );
  });
});

describe.runIf(isLong && testsWithMinio)('MinIO with a default Object Lock retention', () => {
  let s3: S3Server;
  let prefixes = 0;
  beforeAll(async () => {
    s3 = await startMinio({ objectLock: true });
    return () => s3.stop();
  });

  testTarget(() => openTarget(`${s3.url}/${++prefixes}`, s3));
});

describe('an S3 server', () => {
  async function serving(listener: RequestListener, timeoutMs = 60_000, more = {}) {
    const server = createServer(listener).listen(0, '127.0.0.1');
    await once(server, 'listening');
    onTestFinished(() => void server.close().closeAllConnections());
    const env = s3Environment(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
    return openTarget('s3://bucket', { env: { ...env, ...more }, timeoutMs });
  }

  it.each([
    [403, 'AccessDenied', 'denied'],
    [507, 'XMinioStorageFull', 'full'],
    [403, 'QuotaExceeded', 'full'],
  ])('that answers %i %s is %s', async (status, code, fault) => {
    const target = await serving((_, response) =>
      response.writeHead(status).end(`<Error><Code>${code}</Code><Message>No.</Message></Error>`),
    );
    const message = expect.stringContaining(`cannot write s3://bucket/a: No (${code}`);
    await expect(target.put('a', [Buffer.of(1)])).rejects.toMatchObject({ fault, message });
  });

  it('that is down, silent, or stalls within a file is unreachable', async () => {
    const env = s3Environment(`http://${await closedAddress()}`);
    const targets = [
      await openTarget('s3://bucket', { env }),
      await serving(() => {}, 50),
      await serving(
        (_, response) => response.writeHead(200, { 'content-length': 9 }).write('a'),
        50,
      ),
    ];
    for (const target of targets) {
      await expect(readAll(target.get('a'))).rejects.toMatchObject({ fault: 'unreachable' });
    }
  });

  it.each(['refuses', 'ignores'])(
    'that needs checksums and %s conditions stores each name once',
    async (way) => {
      const stored: string[] = [];
      const target = await serving(async (request, response) => {
        const { method, headers } = request;
        const { pathname, searchParams: query } = new URL(request.url!, 'http://127.0.0.1');
        const md5 = createHash('md5')
          .update(await readAll(request))
          .digest('base64');
        const refuse = (code: string) =>
          response.writeHead(400).end(`<Error><Code>${code}</Code></Error>`);
        if (method === 'PUT' && headers['content-md5'] !== md5) return refuse('InvalidRequest');
        if (headers['if-none-match'] && way === 'refuses') return refuse('NotImplemented');
        if (method === (query.has('uploadId') ? 'POST' : 'PUT'))
          stored.push(pathname.split('/')[2]!);
        const key = stored.find((name) => name === query.get('prefix'));
        const found = key ? `<Contents><Key>${key}</Key></Contents>` : '';
        response.end(`<Result><UploadId>1</UploadId>${found}</Result>`);
      });
      for (const size of [1, 5 * 1024 * 1024 + 1]) {
        expect(await target.put(`a${size}`, [Buffer.alloc(size)])).toBe(true);
        const writes = stored.length;
        expect(await target.put(`a${size}`, [Buffer.alloc(size)])).toBe(false);
        expect(stored).toHaveLength(writes);
      }
    },
  );

  it("gets requests for the profile's region, unless a variable names one", async () => {
    const directory = mkdtempSync(join(tmpdir(), 'lockstep-aws-'));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    const file = join(directory, 'config');
    writeFileSync(
      file,
      '\ufeff[default]\r\nRegion=eu-west-1\r\n[profile b]\r\nregion = eu-north-1 # x',
    );
    const files = { AWS_CONFIG_FILE: file, AWS_SHARED_CREDENTIALS_FILE: join(directory, 'none') };
    const regions: unknown[] = [];
    const listener: RequestListener = ({ headers }, response) => {
      regions.push(headers.authorization!.split('/')[2]);
      response.end('<ListBucketResult/>');
    };
    for (const env of [{}, { AWS_PROFILE: 'b' }, { AWS_PROFILE: 'c' }, { AWS_REGION: 'auto' }]) {
      await (await serving(listener, 60_000, { ...files, AWS_REGION: '', ...env })).list('');
    }
    expect(regions).toEqual(['eu-west-1', 'eu-north-1', 'us-east-1', 'auto']);
  });

  it('lists in pages', async () => {
    const target = await serving(({ url }, response) => {
      const isFirst = !url!.includes('continuation-token=more');
      const next = isFirst ? '<NextContinuationToken>more</NextContinuationToken>' : '';
      const file = `<Contents><Key>${isFirst ? 'a' : 'b'}</Key><Size>1</Size></Contents>`;
      response.end(`<ListBucketResult>${file}${next}</ListBucketResult>`);
    });
    expect((await target.list('')).map(({ name }) => name)).toEqual(['a', 'b']);
  });
});

it.runIf(testsWith('age'))("age and Lockstep read each other's keys and files", async () => {
  const directory = mkdtempSync(join(tmpdir(), 'lockstep-age-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const [ours, theirs] = [join(directory, 'ours'), join(directory, 'theirs')];
  const { publicKey } = await lockstepJson('backup', 'keygen', ours);
  execFileSync('age-keygen', ['-o', theirs], { stdio: 'ignore' });
  const theirKey = execFileSync('age-keygen', ['-y', theirs], { encoding: 'utf8' }).trim();
  const plain = randomBytes(200_000);

  const input = await readAll((await encryptTo([publicKey]))([plain]));
  expect(execFileSync('age', ['-d', '-i', ours], { input }).equals(plain)).toBe(true);
  const stored = execFileSync('age', ['-r', theirKey], { input: plain });
  const decrypt = await decryptWith(readFileSync(theirs, 'utf8'));
  expect((await readAll(decrypt([stored]))).equals(plain)).toBe(true);
});
