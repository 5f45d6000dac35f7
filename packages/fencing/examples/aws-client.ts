import { GetObjectCommand, PutObjectCommand, type S3Client } from '@aws-sdk/client-s3';
import type { ObjectStoreClient } from '../src/index.ts';

/** Changed, being changed, or deleted since the object was read. */
const CONFLICTS = ['PreconditionFailed', 'ConditionalRequestConflict', 'NoSuchKey'];

/** The client that `updateObject` needs, for one bucket. The SDK's retries can stay on. */
export function awsClient(s3: S3Client, Bucket: string): ObjectStoreClient {
  return {
    async get(Key) {
      try {
        const { Body, ETag } = await s3.send(new GetObjectCommand({ Bucket, Key }));
        return { body: await Body!.transformToString(), etag: ETag! };
      } catch (error) {
        if ((error as Error).name === 'NoSuchKey') return undefined;
        throw error;
      }
    },
    async put(Key, Body, etag) {
      const condition = etag === undefined ? { IfNoneMatch: '*' } : { IfMatch: etag };
      try {
        await s3.send(new PutObjectCommand({ Bucket, Key, Body, ...condition }));
        return true;
      } catch (error) {
        if (CONFLICTS.includes((error as Error).name)) return false;
        throw error;
      }
    },
  };
}
