// For Lockstep's own packages. These names can change in any release.

export { hasRedisGuests } from './acl/user-table.ts';
