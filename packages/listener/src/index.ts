export { AcceptFirst } from './accept-first.ts';
export { type AdministrativeAct, type Audit, protocolCaller } from './audit.ts';
export { BACKLOG_LIMITS, Backlogs, type Consumer } from './backlogs.ts';
export { commonNameOf, distinguishedNameOf } from './certificate-name.ts';
export { allows, clientUsageFault, namesAnyHost, namesHost } from './chain.ts';
export { keepFilesFree } from './client-files.ts';
export { type CredentialOptions, Credentials } from './credentials.ts';
export * from './deprecated.ts';
export { certificateFields, type Element as DerElement, elementsOf } from './der.ts';
export { endSocket } from './end-socket.ts';
export { FOREIGN_ORIGIN, HttpRules, UNKNOWN_HOST } from './http-rules.ts';
export { createHttpServer } from './http-server.ts';
export {
  bind,
  endpointOf,
  type Listener,
  type ListenOptions,
  listen,
  listenAll,
  observeAccepts,
  type SecureAddress,
} from './listener.ts';
export { type BudgetHolder, MemoryBudget } from './memory-budget.ts';
export { openFiles, openFilesMax } from './open-files.ts';
export { RefusalLog } from './refusal-log.ts';
export { Reloaded, type Secrets } from './reloaded.ts';
export { SocketOutput } from './socket-output.ts';
export { StartGate } from './start-gate.ts';
export { TimeSlicer } from './time-slicer.ts';
export {
  readCertificates,
  readKeyPair,
  type TlsFile,
  TlsFileError,
  type TlsFiles,
} from './tls-files.ts';
export {
  ADMINISTRATION_REFUSED,
  type ClientTrust,
  certificateNameOf,
  describeSocket,
  type IsProtected,
  isAdministratorSocket,
  isFromForeignPage,
  isTrustedSocket,
  isTrustRestricted,
  mayAdminister,
  restrictTrust,
} from './trust.ts';
export { WorkQueue } from './work-queue.ts';
