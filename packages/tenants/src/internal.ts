// For Lockstep's own packages. These names can change in any release.

export { TENANTS } from './state/directory.ts';
export { DATABASES_LEVEL } from './state/record.ts';
export { RESERVED_NAMES_LEVEL } from './state/tenant.ts';
