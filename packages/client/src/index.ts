/// <reference lib="esnext.disposable" preserve="true" />
export type {
  CancelOptions,
  Client,
  Config,
  ConfigOptions,
  ConnectOptions,
  Diagnostics,
  Entry,
  Hold,
  HoldOptions,
  Leader,
  Leadership,
  LeadOptions,
  LockOptions,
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
