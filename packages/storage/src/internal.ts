// For Lockstep's own packages. These names can change in any release.
export { makeDurableDirectory, syncName } from './durable-names.ts';
export { RESTORE_MARKER, refuseIncomplete } from './incomplete-directory.ts';
