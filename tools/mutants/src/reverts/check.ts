// A replay that passes proves little: after a change of the code, its seed may no longer meet the
// bug. So this check takes each fix back, and expects the replay or test to fail as the bug did.
import { readFileSync, writeFileSync } from 'node:fs';
import { type Replay, readReplay } from '@lockstep/simulator';
import { Hunter } from '../hunter.ts';
import { type Revert, replayPathOf } from './revert.ts';
import { runTests } from './run-tests.ts';

/** Returns the errors of a replay or test, with the revert if one is given. */
type Run = (revert: Revert | undefined) => Promise<string[]>;

export interface Search {
  readonly from: number;
  readonly minutes: number;
}

export interface Verdict {
  readonly isCaught: boolean;
  readonly text: string;
}

const firstLine = (text: string): string => text.split('\n')[0]!;

export async function judge(revert: Revert, run: Run): Promise<Verdict> {
  const missed = (text: string): Verdict => ({ isCaught: false, text });
  const errors = (await run(revert)).map(firstLine);
  if (errors.length === 0) return missed('PASSES WITHOUT ITS FIX');
  const expected = errors.find((error) => revert.failure.test(error));
  if (expected === undefined) return missed(`FAILS FOR ANOTHER REASON: ${errors[0]}`);
  const [error] = await run(undefined);
  if (error !== undefined) return missed(`FAILS WITH ITS FIX: ${firstLine(error)}`);
  return { isCaught: true, text: expected };
}

/** Returns the names of the uncaught reverts. `search` gives such replays a new seed. */
export async function checkReverts(reverts: readonly Revert[], search?: Search): Promise<string[]> {
  const errorsOf = await runTests(reverts);
  const hunter = new Hunter(reverts.filter(({ test }) => test === undefined));
  const missed: string[] = [];
  try {
    for (const revert of reverts) {
      const { name, test } = revert;
      const { isCaught, text } = await (test === undefined
        ? checkReplay(hunter, revert, search)
        : judge(revert, async (mutant) => errorsOf(test, mutant)));
      console.log(`${name} (${test === undefined ? 'replay' : 'test'}): ${text.slice(0, 200)}`);
      if (!isCaught) missed.push(name);
    }
  } finally {
    hunter.close();
  }
  console.log(`${reverts.length - missed.length} of ${reverts.length} reverts caught`);
  return missed;
}

async function checkReplay(hunter: Hunter, revert: Revert, search?: Search): Promise<Verdict> {
  const path = replayPathOf(revert);
  let seconds = 0;
  const judgeReplay = (replay: Replay): Promise<Verdict> =>
    judge(revert, async (mutant) => {
      const { violation, unreached, cpuSeconds } = await hunter.replay(replay, mutant);
      seconds += cpuSeconds;
      if (violation !== undefined) return [`${violation.invariant}: ${violation.message}`];
      return mutant === undefined ? unreached.map((probe) => `does not reach "${probe}"`) : [];
    });
  const recorded = readReplay(path);
  const verdict = await judgeReplay(recorded);
  if (verdict.isCaught || search === undefined) return verdict;
  for (let seed = search.from; seconds < search.minutes * 60; seed++) {
    const { isCaught, text } = await judgeReplay({ ...recorded, seed });
    if (!isCaught) continue;
    writeFileSync(path, readFileSync(path, 'utf8').replace(/"seed": \d+/, `"seed": ${seed}`));
    return { isCaught, text: `new seed ${seed}: ${text}` };
  }
  return verdict;
}
