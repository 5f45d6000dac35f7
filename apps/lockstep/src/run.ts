// The entry point of the bundle.
import { LockstepError, printable } from '@lockstep/model';
import { createProgram } from './cli/program.ts';
import { limitStalls } from './cli/stalls.ts';
import { surviveOutputErrors } from './client/output.ts';
import { EXIT_CODES, exitCodeOf } from './exit-code.ts';

/** Runs the command that the process's arguments name. */
export async function run(): Promise<void> {
  surviveOutputErrors();
  try {
    await limitStalls(createProgram()).parseAsync();
  } catch (error) {
    const usage = error instanceof LockstepError && error.code === 'INVALID_OPTION';
    const isFull = /ENOSPC|No space left on device/.test((error as Error).message);
    const space = isFull
      ? '; free space there, or use another disk (TMPDIR for temporary files)'
      : '';
    const next = error instanceof LockstepError && !usage ? `; ${error.hint}` : space;
    console.error(printable(`lockstep: ${(error as Error).message}${next}`));
    // Exit explicitly: ports that a failed member has opened would keep the process alive.
    process.exit(usage ? EXIT_CODES.usage.code : (exitCodeOf(error) ?? 1));
  }
}

/** Loads what most starts need, and runs no command. The build caches the compiled code. */
export async function preload(): Promise<void> {
  limitStalls(createProgram());
  await import('./commands/run/serve.ts');
  await import('./settings/sources.ts');
  await import('./commands/cluster/status.ts');
}
