// Only `openTarget` loads this file, because the S3 client takes long to load.
import type { Readable } from 'node:stream';
import { type CompletedPart, S3, type S3ServiceException } from '@aws-sdk/client-s3';
import {
  type Bytes,
  byName,
  checkName,
  isName,
  type StoredFile,
  type Target,
  TargetError,
  type TargetFault,
} from './target.ts';

/** The smallest part that S3 accepts. With 10,000 parts, a file can have 52 GB. */
const PART_BYTES = 5 * 1024 * 1024;
const PRECONDITION_FAILED = 412;
const INSUFFICIENT_STORAGE = 507;

type Request = { abortSignal?: AbortSignal };

/** A prefix in a bucket of S3, or of a server that speaks its protocol with conditional writes. */
export class S3Target implements Target {
  readonly url: string;
  readonly #client: S3;
  readonly #bucket: string;
  readonly #root: string;

  constructor(bucket: string, prefix: string, env: NodeJS.ProcessEnv, timeoutMs: number) {
    this.#bucket = bucket;
    this.#root = prefix === '' ? '' : `${prefix}/`;
    this.url = `s3://${bucket}${prefix === '' ? '' : `/${prefix}`}`;
    const endpoint = env.AWS_ENDPOINT_URL_S3 || env.AWS_ENDPOINT_URL;
    const { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey } = env;
    const session = env.AWS_SESSION_TOKEN ? { sessionToken: env.AWS_SESSION_TOKEN } : {};
    const pathStyle = env.AWS_S3_FORCE_PATH_STYLE?.toLowerCase();
    // Its notice about future versions of Node.js is not for Lockstep's users.
    process.env.AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED ??= 'true';
    this.#client = new S3({
      ...(endpoint && { endpoint }),
      // Without these, the client tries profiles, web identities and the machine's role.
      ...(accessKeyId &&
        secretAccessKey && { credentials: { accessKeyId, secretAccessKey, ...session } }),
      region: env.AWS_REGION || env.AWS_DEFAULT_REGION || 'us-east-1',
      followRegionRedirects: true,
      forcePathStyle: pathStyle ? pathStyle === 'true' || pathStyle === '1' : Boolean(endpoint),
      // The signature covers the bytes already, and many servers refuse the newer checksums.
      requestChecksumCalculation: 'WHEN_REQUIRED',
      responseChecksumValidation: 'WHEN_REQUIRED',
      requestHandler: { connectionTimeout: timeoutMs, socketTimeout: timeoutMs },
    });
  }

  async put(name: string, bytes: Bytes, signal?: AbortSignal): Promise<boolean> {
    const file = this.#file(name);
    const ask = <T>(send: (request: Request) => Promise<T>): Promise<T> =>
      this.#ask(`write ${this.url}/${name}`, signal, send);
    const ifNew = (sent: Promise<unknown>): Promise<boolean> =>
      sent.then(
        () => true,
        (error) => (statusOf(error) === PRECONDITION_FAILED ? false : Promise.reject(error)),
      );
    const client = this.#client;
    const Parts: CompletedPart[] = [];
    let UploadId: string | undefined;
    let isStored = false;
    try {
      for await (const Body of inParts(bytes)) {
        if (UploadId === undefined && Body.length < PART_BYTES) {
          return await ask((r) => ifNew(client.putObject({ ...file, Body, IfNoneMatch: '*' }, r)));
        }
        if (Body.length === 0) break;
        UploadId ??= (await ask((r) => client.createMultipartUpload(file, r))).UploadId;
        const part = { ...file, UploadId, PartNumber: Parts.length + 1, Body };
        const { ETag } = await ask((r) => client.uploadPart(part, r));
        Parts.push({ ETag, PartNumber: part.PartNumber });
      }
      const whole = { ...file, UploadId, MultipartUpload: { Parts }, IfNoneMatch: '*' };
      isStored = await ask((r) => ifNew(client.completeMultipartUpload(whole, r)));
      return isStored;
    } finally {
      if (UploadId !== undefined && !isStored) {
        const request = { abortSignal: AbortSignal.timeout(2000) };
        await client.abortMultipartUpload({ ...file, UploadId }, request).catch(() => {});
      }
    }
  }

  async *get(name: string, signal?: AbortSignal): AsyncGenerator<Uint8Array> {
    const action = `read ${this.url}/${name}`;
    const file = this.#file(name);
    const { Body } = await this.#ask(action, signal, (r) => this.#client.getObject(file, r));
    try {
      yield* Body as Readable;
    } catch (error) {
      throw explained(error, action, signal);
    }
  }

  async list(prefix: string, signal?: AbortSignal): Promise<StoredFile[]> {
    const files: StoredFile[] = [];
    let ContinuationToken: string | undefined;
    do {
      const query = { Bucket: this.#bucket, Prefix: this.#root + prefix, ContinuationToken };
      const page = await this.#ask(`list ${this.url}`, signal, (r) =>
        this.#client.listObjectsV2(query, r),
      );
      for (const { Key, Size } of page.Contents ?? []) {
        const name = Key!.slice(this.#root.length);
        if (isName(name)) files.push({ name, size: Size ?? 0 });
      }
      ContinuationToken = page.NextContinuationToken;
    } while (ContinuationToken);
    return files.sort(byName);
  }

  async delete(name: string, signal?: AbortSignal): Promise<void> {
    const file = this.#file(name);
    await this.#ask(`delete ${this.url}/${name}`, signal, (r) =>
      this.#client.deleteObject(file, r),
    );
  }

  close(): void {
    this.#client.destroy();
  }

  #file(name: string): { Bucket: string; Key: string } {
    return { Bucket: this.#bucket, Key: this.#root + checkName(name) };
  }

  async #ask<T>(
    action: string,
    signal: AbortSignal | undefined,
    send: (request: Request) => Promise<T>,
  ): Promise<T> {
    try {
      return await send(signal === undefined ? {} : { abortSignal: signal });
    } catch (error) {
      throw explained(error, action, signal);
    }
  }
}

/** Cuts bytes into parts of `PART_BYTES`, and a last one that is shorter and may be empty. */
async function* inParts(bytes: Bytes): AsyncGenerator<Buffer> {
  let chunks: Uint8Array[] = [];
  let room = PART_BYTES;
  for await (let chunk of bytes) {
    while (chunk.length >= room) {
      const part = Buffer.concat([...chunks, chunk.subarray(0, room)]);
      [chunk, chunks, room] = [chunk.subarray(room), [], PART_BYTES];
      yield part;
    }
    chunks.push(chunk);
    room -= chunk.length;
  }
  yield Buffer.concat(chunks);
}

const statusOf = (error: unknown): number | undefined =>
  (error as Partial<S3ServiceException>).$metadata?.httpStatusCode;

function explained(error: unknown, action: string, signal: AbortSignal | undefined): unknown {
  if (signal?.aborted) return signal.reason;
  const [fault, why] = faultOf(error as NodeJS.ErrnoException);
  return new TargetError(fault, action, why);
}

function faultOf(error: NodeJS.ErrnoException): [TargetFault, string] {
  const { name, message } = error;
  const status = statusOf(error);
  const why = `${message.split('\n')[0]!.replace(/\.$/, '')} (${name}, HTTP ${status})`;
  if (name === 'NoSuchKey') return ['missing', 'no such file'];
  if (name === 'NoSuchBucket') return ['failed', 'the bucket does not exist; create it first'];
  if (name === 'CredentialsProviderError') {
    return ['denied', 'no credentials found, such as AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY'];
  }
  if (name === 'TimeoutError' && error.code === undefined) {
    return ['unreachable', 'the server does not answer'];
  }
  if (status === undefined) return ['unreachable', message || (error.code ?? name)];
  if (status === INSUFFICIENT_STORAGE || /Quota|StorageFull/.test(name)) return ['full', why];
  return [status === 401 || status === 403 ? 'denied' : 'failed', why];
}
