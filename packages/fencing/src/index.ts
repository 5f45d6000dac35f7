export { FencedResource, type FenceStore } from './fenced-resource.ts';
export { FileFenceStore } from './file-fence-store.ts';
export { fenceRequests, type HttpFence } from './http.ts';
export { canonicalPath } from './http-path.ts';
export { MemoryFenceStore } from './memory-fence-store.ts';
export { type ObjectStoreClient, UnknownOutcomeError, updateObject } from './object-store.ts';
export { type GuardedCommand, guardedCommand } from './redis.ts';
export {
  createFences,
  type Dialect,
  type GuardedUpdate,
  guardedUpdate,
  raiseMark,
  type SqlValue,
  type Statement,
} from './sql.ts';
export { type Query, SqlFenceStore } from './sql-fence-store.ts';
export { fenceTransaction } from './sql-transaction.ts';
export { parseToken, StaleTokenError, type TokenHolder, type TokenLike } from './token.ts';
export { TokenSigner } from './token-signer.ts';
