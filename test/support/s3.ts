import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { startObjectStore } from '../../packages/fencing/examples/object-store.ts';
import { freePort } from './ports.ts';
import { spawnTied } from './processes.ts';
import { TOOLS } from './tools.ts';
import { until } from './until.ts';

const MINIO = join(TOOLS, 'minio', 'bin', 'minio');

/** `.ci/run` does not install MinIO. */
export const testsWithMinio: boolean = existsSync(MINIO) || process.env.CI !== undefined;

/** Whether tests with moto run: where it is installed, and in CI, where it has to be. */
export const testsWithS3: boolean =
  existsSync(join(TOOLS, 'moto', 'bin', 'python')) || process.env.CI !== undefined;

export interface S3Server {
  /** `s3://BUCKET`, which exists and is empty. */
  readonly url: string;
  /** All that a client needs. Without it, the client would look for AWS itself. */
  readonly env: Readonly<Record<string, string>>;
  stop(): Promise<void>;
}

export const s3Environment = (endpoint: string): S3Server['env'] => ({
  AWS_ENDPOINT_URL: endpoint,
  AWS_ACCESS_KEY_ID: 'test',
  AWS_SECRET_ACCESS_KEY: 'test',
  AWS_REGION: 'us-east-1',
  AWS_EC2_METADATA_DISABLED: 'true',
});

/** Starts moto on loopback. */
export async function startS3(): Promise<S3Server> {
  const store = await startObjectStore();
  if (store === undefined) throw new Error('moto is not installed; run .ci/install-clients');
  const { origin, pathname } = new URL(store.address);
  return { url: `s3:/${pathname}`, env: s3Environment(origin), stop: store.stop };
}

/** Starts MinIO on loopback. With `objectLock`, the bucket retains every version for a day. */
export async function startMinio({ objectLock = false } = {}): Promise<S3Server> {
  const home = mkdtempSync(join(tmpdir(), 'lockstep-minio-'));
  const address = `127.0.0.1:${await freePort()}`;
  const endpoint = `http://${address}`;
  const credentials = { accessKeyId: 'test', secretAccessKey: 'test-secret' };
  const server = spawnTied(MINIO, ['server', '--quiet', '--address', address, join(home, 'data')], {
    stdio: 'ignore',
    env: {
      PATH: process.env.PATH,
      HOME: home,
      MINIO_ROOT_USER: credentials.accessKeyId,
      MINIO_ROOT_PASSWORD: credentials.secretAccessKey,
      MINIO_BROWSER: 'off',
      MINIO_UPDATE: 'off',
      MINIO_CALLHOME_ENABLE: 'off',
      AWS_EC2_METADATA_DISABLED: 'true',
    },
  });
  const ended = once(server, 'exit');
  const isReady = async (): Promise<boolean> =>
    (await fetch(`${endpoint}/minio/health/cluster`).catch(() => undefined))?.ok === true;
  await until(isReady, 60_000, () => 'MinIO did not start; run .ci/install-clients all');
  const { S3 } = await import('@aws-sdk/client-s3');
  const client = new S3({ endpoint, credentials, region: 'us-east-1', forcePathStyle: true });
  const Bucket = 'backups';
  await client.createBucket({ Bucket, ObjectLockEnabledForBucket: objectLock });
  if (objectLock) {
    const Rule = { DefaultRetention: { Mode: 'COMPLIANCE', Days: 1 } } as const;
    const ObjectLockConfiguration = { ObjectLockEnabled: 'Enabled', Rule } as const;
    await client.putObjectLockConfiguration({ Bucket, ObjectLockConfiguration });
  }
  client.destroy();
  return {
    url: `s3://${Bucket}`,
    env: { ...s3Environment(endpoint), AWS_SECRET_ACCESS_KEY: credentials.secretAccessKey },
    async stop() {
      server.kill('SIGKILL');
      await ended;
      rmSync(home, { recursive: true, force: true });
    },
  };
}
