/// <reference lib="esnext.disposable" preserve="true" />
export type {
  CancelOptions,
  Client,
  Config,
  ConnectOptions,
  Diagnostics,
  Hold,
  HoldOptions,
  Leader,
  Leadership,
  LeadOptions,
  LockOptions,
  TlsOptions,
  Write,
} from './api.ts';
export { connect } from './client.ts';
export {
  ClientClosedError,
  ClientError,
  LockBusyError,
  LockLostError,
  type LossReason,
  RefusedError,
  UnknownOutcomeError,
  UnreachableError,
} from './errors.ts';
