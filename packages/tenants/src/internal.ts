// For Lockstep's own packages. These names can change in any release.

export { TENANTS } from './state/directory.ts';
