// Bundled with the mutants of Raft by engine-contract.test.ts.
import { createRaft } from '../../../packages/raft/src/index.ts';
import { engineContract } from '../../../packages/replica/src/testing/engine-contract.ts';

export function passes(): boolean {
  try {
    for (const { check } of engineContract(createRaft)) check();
    return true;
  } catch {
    return false;
  }
}
