/** By the code in a `Span`. Files store `stopped` and `snapshot`. */
const REASONS: Readonly<Record<string, string>> = {
  beginning: 'The history begins here. Earlier records were not kept.',
  lost: 'A history file is missing or damaged, or could not be written.',
  stopped: 'The member was restored, lost power, had a lost or damaged file, or kept no history.',
  snapshot: 'The member caught up from a snapshot.',
  thinned: 'Records of the busiest locks were removed to keep the history within its size.',
  crowded: 'Changes of the busiest keys were removed to keep the history within its size.',
  untracked: 'No tracked prefix covered all of these keys.',
  aged: 'Older changes were removed, by the option changes-retention-days.',
  restored: 'The cluster was restored or recovered, which undid any changes of this time.',
  foreign: 'The keys had another owner, or the tenant did not have its present rights yet.',
  late: 'The search ran out of time here. Narrow it by name, token or time.',
  unended: 'Holds from this time without a recorded end were not searched. Ask by token.',
  large: 'The answer is too large. Narrow the search, or lower its limit.',
  behind: 'This member could not confirm with a quorum that it has the newest changes.',
};

export const reasonText = (code: string): string => REASONS[code] ?? 'Nothing was recorded.';
