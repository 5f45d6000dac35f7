// For Lockstep's own packages. These names can change in any release.
export {
  type Caller,
  type ClusterAccess,
  hasLogin,
  isAdminDataOpen,
  isAdministrator,
  isSecured,
  type PortAccess,
  portRefusal,
} from './access-rules.ts';
export {
  admit,
  enforceAccess,
  learnTrust,
  mayReadProtocol,
  observeAccess,
  onceTrustIsKnown,
} from './admission.ts';
export { clientPlaces, limitClients, whenFilesRunShort } from './client-files.ts';
export { dismissCrowd, onDismissal } from './dismissals.ts';
export { observeTakenAddresses } from './further-addresses.ts';
export { HTTP_HEADERS_MAX } from './http-server.ts';
export { closeWhenVanished } from './keep-alive.ts';
export {
  clientOn,
  countRefusal,
  type LimitName,
  limitRefusals,
  observeLimitRefusals,
} from './limit-refusals.ts';
export { isLoopbackSocket, isOwnUser } from './local-user.ts';
export { connectionStarterOf } from './node-internals.ts';
export { holdBody, holdRequest, httpBytesOf, openResponsesOf } from './open-requests.ts';
export { refuseInTurn } from './refuse-in-turn.ts';
export { isPipe, readSettingFile } from './setting-file.ts';
export { createSlicer, paced, settled } from './slicer.ts';
export { limitBodyStall } from './slow-body.ts';
export type { TlsContainer } from './tls-files.ts';
export { turnAway } from './turn-away.ts';
