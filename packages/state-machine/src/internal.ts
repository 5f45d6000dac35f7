// For Lockstep's own packages. These names can change in any release.
export { dueUndoneRecord, isInherited, undoneUntil } from './system/undone.ts';
