export { AcceptFirst } from './accept-first.ts';
export {
  ADMINISTRATION_REFUSED,
  type Caller,
  type ClusterAccess,
  type IsProtected,
  isAdminDataOpen,
  isAdministrator,
  isProtected,
  mayAdminister,
  type PortAccess,
  portRefusal,
  restrictsAdministration,
} from './access-rules.ts';
export { type AdministrativeAct, type Audit, protocolCaller } from './audit.ts';
export { Backlogs, type Consumer } from './backlogs.ts';
export { commonNameOf, distinguishedNameOf } from './certificate-name.ts';
export { allows, clientUsageFault, namesAnyHost, namesHost } from './chain.ts';
export { clientPlaces, limitClients, whenFilesRunShort } from './client-files.ts';
export { type CredentialOptions, Credentials } from './credentials.ts';
export { certificateFields, type Element as DerElement, elementsOf } from './der.ts';
export { dismissCrowd, onDismissal } from './dismissals.ts';
export {
  admit,
  admitPlacement,
  clusterAccess,
  enforceAccess,
  isTrustedSocket,
  mayLockIn,
  mayReadProtocol,
  observeAccess,
  reviewAccess,
} from './enforcement.ts';
export { pauseFirmly } from './firm-pause.ts';
export { observeTakenAddresses } from './further-addresses.ts';
export { isMeant } from './host-name.ts';
export { FOREIGN_ORIGIN, HttpRules, UNKNOWN_HOST } from './http-rules.ts';
export { createHttpServer, HTTP_HEADERS_MAX, isWebSocket } from './http-server.ts';
export { closeWhenVanished } from './keep-alive.ts';
export {
  clientOn,
  countRefusal,
  type LimitName,
  limitRefusals,
  observeLimitRefusals,
} from './limit-refusals.ts';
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
export { answerChallenge, CHALLENGE_HEADER, LocalSecret } from './local-secret.ts';
export { type BudgetHolder, MemoryBudget } from './memory-budget.ts';
export { connectionStarterOf } from './node-internals.ts';
export { openFiles, openFilesMax } from './open-files.ts';
export { holdBody, holdRequest, httpBytesOf, openResponsesOf } from './open-requests.ts';
export { RefusalLog } from './refusal-log.ts';
export { refuseInTurn } from './refuse-in-turn.ts';
export { Reloaded, type Secrets } from './reloaded.ts';
export { decodeText, isPipe, readSettingFile } from './setting-file.ts';
export { createSlicer, paced, settled } from './slicer.ts';
export { limitBodyStall } from './slow-body.ts';
export { SocketOutput } from './socket-output.ts';
export { StartGate } from './start-gate.ts';
export { TimeSlicer } from './time-slicer.ts';
export type { TlsContainer } from './tls-files.ts';
export {
  readCertificates,
  readKeyPair,
  type TlsFile,
  TlsFileError,
  type TlsFiles,
} from './tls-files.ts';
export {
  callerOn,
  certificateNameOf,
  describeSocket,
  isAdministratorSocket,
  isFromForeignPage,
  isLoopbackSocket,
} from './trust.ts';
export { turnAway } from './turn-away.ts';
export { WorkQueue } from './work-queue.ts';
