// Only `openTarget` loads this file, because the S3 client takes long to load.
import { createHash, getFips, type Hash } from 'node:crypto';
import type { Readable } from 'node:stream';
import { type CompletedPart, S3, type S3ServiceException } from '@aws-sdk/client-s3';
import { getHomeDir, parseKnownFiles } from '@smithy/core/config';
import { inParts } from './parts.ts';
import { proxyAgent } from './proxy.ts';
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
import { untilAborted, withinMs } from './waiting.ts';

/** The smallest part that S3 accepts. With 10,000 parts, a file can have 52 GB. */
const PART_BYTES = 5 * 1024 * 1024;
const PRECONDITION_FAILED = 412;
const INSUFFICIENT_STORAGE = 507;
const TEMPORARY_STATUS = /^(408|429|5(?!01)\d\d)$/;
const TEMPORARY_NAME =
  /SlowDown|Throttl|LimitExceeded|RequestTimeout|OperationAborted|RequestConflict/;

type Request = { abortSignal?: AbortSignal };
type Ask = <T>(send: (request: Request) => Promise<T>) => Promise<T>;
type Write = (condition: { IfNoneMatch?: string }, request: Request) => Promise<unknown>;

/** A prefix in a bucket of S3, or of a server that speaks its protocol. */
export class S3Target implements Target {
  readonly url: string;
  readonly #client: S3;
  readonly #bucket: string;
  readonly #root: string;
  readonly #timeoutMs: number;
  /** Whether the server refuses to overwrite in a single request. Unknown until one is stored. */
  #hasConditions: boolean | undefined;

  constructor(bucket: string, prefix: string, env: NodeJS.ProcessEnv, timeoutMs: number) {
    this.#bucket = bucket;
    this.#timeoutMs = timeoutMs;
    this.#root = prefix === '' ? '' : `${prefix}/`;
    this.url = `s3://${bucket}${prefix === '' ? '' : `/${prefix}`}`;
    const endpoint = env.AWS_ENDPOINT_URL_S3 || env.AWS_ENDPOINT_URL;
    const { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey } = env;
    const session = env.AWS_SESSION_TOKEN ? { sessionToken: env.AWS_SESSION_TOKEN } : {};
    const pathStyle = env.AWS_S3_FORCE_PATH_STYLE?.toLowerCase();
    const httpsAgent = proxyAgent(env, timeoutMs);
    let region = env.AWS_REGION || env.AWS_DEFAULT_REGION;
    // Its notice about future versions of Node.js is not for Lockstep's users.
    process.env.AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED ??= 'true';
    this.#client = new S3({
      ...(endpoint && { endpoint }),
      // Without these, the client tries profiles, web identities and the machine's role.
      ...(accessKeyId &&
        secretAccessKey && { credentials: { accessKeyId, secretAccessKey, ...session } }),
      region: region || (async () => (region ||= await profileRegion(env))),
      followRegionRedirects: true,
      forcePathStyle: pathStyle ? pathStyle === 'true' || pathStyle === '1' : Boolean(endpoint),
      // Many servers refuse the newer checksums, so uploads carry Content-MD5.
      requestChecksumCalculation: 'WHEN_REQUIRED',
      responseChecksumValidation: 'WHEN_REQUIRED',
      requestHandler: {
        connectionTimeout: timeoutMs,
        socketTimeout: timeoutMs,
        ...(httpsAgent && { httpsAgent }),
      },
    });
    this.#client.middlewareStack.add(retryConflicts, { step: 'deserialize', priority: 'high' });
  }

  async put(name: string, bytes: Bytes, signal?: AbortSignal): Promise<boolean> {
    const file = this.#file(name);
    const ask: Ask = (send) => this.#ask(`write ${this.url}/${name}`, signal, send);
    const client = this.#client;
    const Parts: CompletedPart[] = [];
    let UploadId: string | undefined;
    let isStored = false;
    try {
      for await (const content of withChecksums(bytes)) {
        const { length } = content.Body;
        if (UploadId === undefined && length < PART_BYTES) {
          const write: Write = (only, r) => client.putObject({ ...file, ...content, ...only }, r);
          if (!this.#hasConditions && (await this.#exists(file.Key, ask))) return false;
          if (!(await ask((r) => ifNew(write, r)))) return false;
          // Writing the same bytes again does no harm, and shows what the server does.
          this.#hasConditions ??= await ask((r) => ifNew(write, r)).then(
            (isNew) => !isNew,
            () => undefined,
          );
          return true;
        }
        if (length === 0) break;
        UploadId ??= (await ask((r) => client.createMultipartUpload(file, r))).UploadId;
        const part = { ...file, UploadId, PartNumber: Parts.length + 1, ...content };
        const { ETag } = await ask((r) => client.uploadPart(part, r));
        Parts.push({ ETag, PartNumber: part.PartNumber });
      }
      if (await this.#exists(file.Key, ask)) return false;
      const whole = { ...file, UploadId, MultipartUpload: { Parts } };
      const write: Write = (only, r) => client.completeMultipartUpload({ ...whole, ...only }, r);
      isStored = await ask((r) => ifNew(write, r));
      return isStored;
    } finally {
      if (UploadId !== undefined && !isStored) {
        await this.#ask('abort an upload', AbortSignal.timeout(2000), (r) =>
          client.abortMultipartUpload({ ...file, UploadId }, r),
        ).catch(() => {});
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

  async list(prefix: string, signal?: AbortSignal, after?: string): Promise<StoredFile[]> {
    const files: StoredFile[] = [];
    let ContinuationToken: string | undefined;
    do {
      const from =
        after && !ContinuationToken ? { StartAfter: this.#root + after } : { ContinuationToken };
      const query = { Bucket: this.#bucket, Prefix: this.#root + prefix, ...from };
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

  /** For servers that refuse or ignore `If-None-Match`, such as Google Cloud Storage. */
  async #exists(key: string, ask: Ask): Promise<boolean> {
    const query = { Bucket: this.#bucket, Prefix: key, MaxKeys: 1 };
    const { Contents } = await ask((r) => this.#client.listObjectsV2(query, r));
    return Contents?.[0]?.Key === key;
  }

  async #ask<T>(
    action: string,
    signal: AbortSignal | undefined,
    send: (request: Request) => Promise<T>,
  ): Promise<T> {
    try {
      // The client's timeouts do not cover this step, which can run a profile's own program.
      const late = (): Error => new Error('the source of the AWS credentials does not answer');
      const credentials = this.#client.config.credentials();
      await untilAborted(signal, withinMs(3 * this.#timeoutMs, credentials, late));
      return await send(signal === undefined ? {} : { abortSignal: signal });
    } catch (error) {
      throw explained(error, action, signal);
    }
  }
}

/**
 * S3 answers 409 while another conditional write of the same name is under way, and the client
 * does not retry that by itself. An upload in parts must begin again, so its caller retries it.
 */
function retryConflicts<A, R>(
  next: (args: A) => Promise<R>,
  { commandName }: { commandName?: string },
): (args: A) => Promise<R> {
  if (commandName !== 'PutObjectCommand') return next;
  return (args) =>
    next(args).catch((error: S3ServiceException) => {
      if (error.name === 'ConditionalRequestConflict') error.$retryable = {};
      throw error;
    });
}

/** The client's own lookup would go on to ask the cloud's metadata service, and has no default. */
async function profileRegion(env: NodeJS.ProcessEnv): Promise<string> {
  const home = getHomeDir();
  const pathOf = (given: string | undefined, name: string): string =>
    (given || `~/.aws/${name}`).replace(/^~(?=\/)/, () => home);
  const configFilepath = pathOf(env.AWS_CONFIG_FILE, 'config');
  const filepath = pathOf(env.AWS_SHARED_CREDENTIALS_FILE, 'credentials');
  const profiles = await parseKnownFiles({ configFilepath, filepath, ignoreCache: true });
  const settings = Object.entries(profiles[env.AWS_PROFILE || 'default'] ?? {});
  return settings.find(([key]) => key.toLowerCase() === 'region')?.[1] || 'us-east-1';
}

/** A bucket with Object Lock refuses a part without a checksum. FIPS mode has no MD5. */
async function* withChecksums(
  bytes: Bytes,
): AsyncGenerator<{ Body: Buffer; ContentMD5: string | undefined }> {
  const newHash = (): Hash | undefined => (getFips() ? undefined : createHash('md5'));
  let hash = newHash();
  for await (const Body of inParts(bytes, PART_BYTES, (added) => hash?.update(added))) {
    yield { Body, ContentMD5: hash?.digest('base64') };
    hash = newHash();
  }
}

/** False if the server says that the name is taken. */
async function ifNew(write: Write, request: Request): Promise<boolean> {
  try {
    await write({ IfNoneMatch: '*' }, request);
  } catch (error) {
    if (statusOf(error) === PRECONDITION_FAILED) return false;
    if ((error as Error).name !== 'NotImplemented') throw error;
    await write({}, request);
  }
  return true;
}

const statusOf = (error: unknown): number | undefined =>
  (error as Partial<S3ServiceException>).$metadata?.httpStatusCode;

function explained(error: unknown, action: string, signal: AbortSignal | undefined): unknown {
  if (signal?.aborted) return signal.reason;
  if (error instanceof TargetError) return error;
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
  if (TEMPORARY_STATUS.test(String(status)) || TEMPORARY_NAME.test(name)) return ['busy', why];
  return [status === 401 || status === 403 ? 'denied' : 'failed', why];
}
