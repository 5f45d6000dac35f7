/// <reference lib="esnext.disposable" preserve="true" />
export type {
  CancelOptions,
  Client,
  Config,
  ConfigOptions,
  ConnectOptions,
  Diagnostics,
  Entry,
  GroupOptions,
  Hold,
  HoldOptions,
  Instance,
  JobOptions,
  JobRun,
  JobWork,
  Leader,
  Leadership,
  LeadOptions,
  LockOptions,
  PartitionWork,
  RecipeOptions,
  Status,
  TlsOptions,
  Write,
  WriteOptions,
} from './api.ts';
export { connect, createClient } from './client.ts';
export {
  ClientClosedError,
  ClientError,
  ConflictError,
  LockBusyError,
  LockLostError,
  type LossReason,
  RefusedError,
  UnknownOutcomeError,
  UnreachableError,
} from './errors.ts';
export { JOINT_OWNER } from './queue/claim.ts';
export { RUN_DETAILS } from './work/job.ts';
