// For Lockstep's own packages. These names can change in any release.
export { isInherited, undoneUntil } from './system/undone.ts';
