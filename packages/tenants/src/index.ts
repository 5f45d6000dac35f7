/** @public */
export {
  isTenantPrincipal,
  type NameSpace,
  TENANT_FULL,
  type TenantId,
  type TenantUsage,
  type Use,
} from '@lockstep/state-machine';
export { gateOf, type LoginAttempt, type TenantGate } from './local/gate.ts';
export { isSignedLogin, signLogin } from './local/login-key.ts';
export type { RefusedName } from './local/refused-names.ts';
export {
  credentialOfCertificate,
  credentialOfSecret,
  looksLikeSecret,
  newSecret,
} from './local/secret.ts';
export {
  encodeAuth,
  encodeChange,
  encodeRemove,
  tenantsExtension,
} from './procedures/procedures.ts';
export { restoreCommands, savedTenants } from './procedures/restore.ts';
export {
  belowUse,
  defaultPrefixes,
  planChange,
  Refusal,
  type TenantChange,
  unknownTenant,
} from './state/change.ts';
export {
  recount,
  TENANTS,
  tenantOf,
  tenantsOf,
  usageOf,
} from './state/directory.ts';
export type { Credential, Limits, Prefix, TenantRecord } from './state/record.ts';
export type { Tenant } from './state/tenant.ts';
