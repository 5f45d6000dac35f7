export type { ArchiverOptions, ArchiverStatus } from './archiver/archive-state.ts';
export { Archiver } from './archiver/archiver.ts';
export {
  AGE_HEAD,
  type Cipher,
  DecryptionError,
  decryptWith,
  encryptTo,
  isEncrypted,
  newKeyPair,
} from './encryption/age.ts';
export * from './format/index.ts';
export * from './restore/index.ts';
export { MemoryTarget } from './target/memory.ts';
/** @public */
export { isTargetUrl, openTarget, parseTarget, type TargetOptions } from './target/open-target.ts';
export {
  type Bytes,
  readAll,
  type StoredFile,
  type Target,
  TargetError,
  type TargetFault,
} from './target/target.ts';
