// For Lockstep's own packages. These names can change in any release.

export { childrenIndex } from './state/tree.ts';
