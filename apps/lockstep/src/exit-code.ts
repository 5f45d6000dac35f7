import { type ErrorCode, LockstepError } from '@lockstep/model';

/** The exit codes of `lockstep`. docs/reference/exit-codes.md is generated from this table. */
export const EXIT_CODES = {
  success: { code: 0, command: 'all', meaning: 'Success, or a clean shutdown.' },
  failure: {
    code: 1,
    command: 'all',
    meaning:
      'The command failed, `status` or `doctor` found an error, or `import` left keys behind.',
  },
  usage: {
    code: 2,
    command: 'all',
    meaning: 'A flag, variable, configuration file or data directory is invalid.',
  },
  notAMember: {
    code: 3,
    command: 'serve',
    meaning:
      'The member was removed, or its directory is not the current one. ' +
      'Follow its message before you restart it.',
  },
  warning: { code: 4, command: 'doctor', meaning: 'There are warnings, but no errors.' },
  fatal: {
    code: 70,
    command: 'serve',
    meaning: 'The member detected an inconsistency or a disk failure. Read its log.',
  },
  timedOut: {
    code: 75,
    command: 'lock',
    meaning: 'The lock was not free, or the members stopped answering, within `--wait`.',
  },
  lost: {
    code: 76,
    command: 'lock, elect',
    meaning: 'The lock was lost and the command was stopped.',
  },
  notExecutable: { code: 126, command: 'lock, elect', meaning: 'The command is not executable.' },
  notFound: { code: 127, command: 'lock, elect', meaning: 'The command was not found.' },
} as const;

export const EXIT_NOT_A_MEMBER = EXIT_CODES.notAMember.code;

const FINAL: readonly ErrorCode[] = [
  'MEMBER_REMOVED',
  'MEMBER_HAS_OTHER_DIRECTORY',
  'DATA_DIRECTORY_OUTDATED',
  'DATA_DIRECTORY_REJECTED',
  'DATA_DIRECTORY_REPLACED',
  'HISTORY_DIVERGED',
  'CLUSTER_RETIRED',
];

/** A supervisor must not restart the member while an operator moves or restores its data. */
const NEEDS_DATA: readonly ErrorCode[] = [
  'DATA_ELSEWHERE',
  'RESTORE_UNFINISHED',
  'IDENTITY_MISSING',
  'REVISION_TOO_HIGH',
];

/** The exit code that stops supervisors from restarting the member; undefined for other errors. */
export function exitCodeOf(error: unknown): number | undefined {
  if (!(error instanceof LockstepError)) return undefined;
  if (NEEDS_DATA.includes(error.code)) return EXIT_CODES.usage.code;
  return FINAL.includes(error.code) ? EXIT_NOT_A_MEMBER : undefined;
}
