// For Lockstep's own packages. These names can change in any release.
export { DATABASES_LEVEL } from './state/record.ts';
export { RESERVED_NAMES_LEVEL } from './state/tenant.ts';
