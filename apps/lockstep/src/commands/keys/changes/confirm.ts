import { createInterface } from 'node:readline/promises';

/** Throws unless the user agrees. `action` completes "add --yes to". */
export async function confirm(question: string, action: string, json?: boolean): Promise<void> {
  if (json || !process.stdin.isTTY) throw new Error(`nothing was changed; add --yes to ${action}`);
  const terminal = createInterface({ input: process.stdin, output: process.stderr });
  const answer = await terminal.question(`${question} [y/N] `).catch(() => console.error());
  terminal.close();
  if (!/^y(es)?$/i.test(answer?.trim() ?? '')) throw new Error('nothing was changed');
}
