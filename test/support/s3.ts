import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { startObjectStore } from '../../packages/fencing/examples/object-store.ts';
import { TOOLS } from './tools.ts';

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
