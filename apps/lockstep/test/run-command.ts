import { vi } from 'vitest';
import { createProgram } from '../src/cli/program.ts';

/** Runs a command in this process. It rejects with the error that `run.ts` would print. */
export async function lockstep(...words: string[]) {
  const printed = { out: '', err: '' };
  const capture = (method: 'log' | 'error', stream: 'out' | 'err') =>
    vi.spyOn(console, method).mockImplementation((line) => {
      printed[stream] += `${line}\n`;
    });
  const spies = [capture('log', 'out'), capture('error', 'err')];
  try {
    await createProgram().parseAsync(words, { from: 'user' });
    return { ...printed, code: process.exitCode ?? 0 };
  } finally {
    process.exitCode = undefined;
    for (const spy of spies) spy.mockRestore();
  }
}

export const lockstepJson = async (...words: string[]) =>
  JSON.parse((await lockstep(...words, '-o', 'json')).out);
