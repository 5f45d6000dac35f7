import { LockstepError } from '@lockstep/model';
import type { Logger } from 'pino';
import { EXIT_CODES, exitCodeOf } from '../../../exit-code.ts';

/** An inconsistency or a disk failure: the member must not be restarted blindly. */
export const EXIT_FATAL = EXIT_CODES.fatal.code;

/** Logs the reason and exits at once, without an orderly shutdown. */
export function die(error: Error, log: Logger): never {
  // Another process can take a port that stays closed while the member starts.
  const isPortTaken = error instanceof LockstepError && error.code === 'ADDRESS_IN_USE';
  const code = isPortTaken ? 1 : exitCodeOf(error);
  const expected = error instanceof LockstepError && code !== undefined;
  const reason = expected ? `${error.message}; ${error.hint}` : (error.stack ?? error.message);
  log.error(`stopped: ${reason}`);
  process.exit(code ?? EXIT_FATAL);
}
