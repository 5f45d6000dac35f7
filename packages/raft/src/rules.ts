/** What a driver must do. An error that a driver can cause ends with the rule that it broke. */
export const RULES = {
  storeInOrder: 'store every append task, in the order of its sequence',
  storeFirst: 'the log must return what a task stored before the task is reported done',
  appendDone: 'call appendDone with the sequence of a task from Ready.append',
  appliedTo: 'call appliedTo with the indexes of Ready.committed, in order',
  compactApplied: 'compact only entries that were reported with appliedTo',
  restart: 'initialState must return an applied index from firstIndex - 1 to lastIndex',
  newerSnapshot: 'install a snapshot only if its index is above the applied index',
  leaderSnapshot: 'a leader may install only a snapshot of its own log',
  readContext: "give each read this member's id and a new counter",
  oneChange: 'add or remove one voter at a time, or use a joint configuration',
  configuration:
    'a configuration needs a voter and one role for each member, ' +
    'and only a joint one has learnersNext or autoLeave',
  recoverFirst: 'call abstainThrough and restore before the first step or tick',
} as const;
