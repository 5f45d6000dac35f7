#!/usr/bin/env node
import { LockstepError, printable } from '@lockstep/model';
import { createProgram } from './cli/program.ts';
import { EXIT_CODES, exitCodeOf } from './exit-code.ts';

try {
  await createProgram().parseAsync();
} catch (error) {
  const usage = error instanceof LockstepError && error.code === 'INVALID_OPTION';
  const next = error instanceof LockstepError && !usage ? `; ${error.hint}` : '';
  console.error(printable(`lockstep: ${(error as Error).message}${next}`));
  // A member that could not open all its ports has others open already.
  process.exit(usage ? EXIT_CODES.usage.code : (exitCodeOf(error) ?? 1));
}
