// For Lockstep's own packages. These names can change in any release.

export { withoutConsequences } from './cluster-alarms.ts';
export { mergeLeaderEvents } from './history/leader-events.ts';
